"""An HTTP proxy on the loopback address that makes MinIO slow, and throttles some of its requests."""

import random
import re
import socket
import socketserver
import threading
import time


class Request(socketserver.StreamRequestHandler):
    server: SlowProxy

    def handle(self) -> None:
        head = b""
        while len(line := self.rfile.readline()) > 2:
            head += line
        length = re.search(rb"content-length: (\d+)", head)
        body = self.rfile.read(int(length[1]) if length else 0)
        time.sleep(self.server.latency)
        if random.random() < self.server.throttled:
            self.wfile.write(b"HTTP/1.1 503 Slow Down\r\ncontent-length: 0\r\nconnection: close\r\n\r\n")
            return
        with socket.create_connection(("127.0.0.1", self.server.target)) as minio:
            minio.sendall(head + b"connection: close\r\n\r\n" + body)
            while response := minio.recv(1 << 16):
                self.wfile.write(response)


class SlowProxy(socketserver.ThreadingTCPServer):
    daemon_threads = True
    request_queue_size = 1024

    def __init__(self, target: int, latency: float, throttled: float) -> None:
        super().__init__(("127.0.0.1", 0), Request)
        self.target, self.latency, self.throttled = target, latency, throttled
        self.url = f"http://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def handle_error(self, request: object, client_address: object) -> None:
        """A broker that is killed breaks its connections."""
