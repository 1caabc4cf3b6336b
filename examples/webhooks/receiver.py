"""The endpoint of a shipping service. It verifies each request, and appends the event to a file."""

import json
import random
import sys
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from standardwebhooks import Webhook, WebhookVerificationError


class Receiver(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["content-length"]))
        try:
            Webhook(Path("secret.txt").read_text().strip()).verify(body, dict(self.headers), json_parse=False)
        except WebhookVerificationError:
            Path("unverified").touch()
            self.respond(401)
            return
        event = json.loads(body)  # That of a tombstone has only its key.
        time.sleep(random.uniform(0, 0.03))  # The service does its work.
        with open("received.jsonl", "a") as file:
            file.write(json.dumps({"id": self.headers["webhook-id"], **event}) + "\n")
        self.respond(204)

    def respond(self, status: int) -> None:
        self.send_response_only(status)
        self.send_header("content-length", "0")
        self.end_headers()


if __name__ == "__main__":
    ThreadingHTTPServer.request_queue_size = 128
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[1])), Receiver).serve_forever()
