// Jobs: their states, why they wait, and pausing them.

const https = require("node:https");
const { assert, eventually, jsonLines, ottla, run, scenario, shell } = require("./lab.js");

const job = () => jsonLines(ottla("job", "describe", "forward.later", "--json"))[0];

async function until(field, value) {
  for (let tries = 0; tries < 300 && job()[field] !== value; tries++) await new Promise((done) => setTimeout(done, 100));
  assert.equal(job()[field], value);
}

scenario("a job shows its pending records and why it waits, and is paused and resumed", async (visitor) => {
  ottla("topic", "create", "now", "--config", "cleanup.policy=compact");
  ottla("topic", "create", "later", "--config", "ottla.forward.to=now");
  ottla("produce", "later", "--key", "k", "--value", "distant", "--delay", "1d");
  ottla("produce", "later", "--value", "without a key");
  await until("state", "waiting");
  await visitor.signIn();
  await visitor.open("/ui/");
  await visitor.goTo("Jobs");
  assert.match(await visitor.text(), /forward\.later\s+Waiting\s+forward/);
  await visitor.look("jobs");
  await visitor.follow("forward.later");
  assert.match(await visitor.text(), /the record at offset 1 of later-0 is rejected by topic now/);
  await visitor.look("job");

  await visitor.follow("Pause");
  const command = await visitor.command();
  await visitor.press("Pause job");
  await until("state", "paused");
  await visitor.follow("Resume");
  await visitor.press("Resume job");
  await until("state", "waiting");
  shell(command);
  assert.equal(job().state, "paused");
  ottla("job", "resume", "forward.later");
  await until("state", "waiting");
  await visitor.page.reload();
  await visitor.follow("Skip records");
  assert.match(await visitor.text(), /without the record at 0:1 of later/);
  assert.match(await visitor.command(), /skip forward\.later 0:1 /);
  await visitor.press("Skip records");
  await until("state", "running");
});

scenario("a function shows its program and its output as text", async (visitor) => {
  ottla("topic", "create", "raw", "clean");
  ottla("function", "create", "tidy", "--topic", "raw", "--to", "clean", "--value", "text", "--jq", '.value |= debug + "<i>"');
  ottla("produce", "raw", "--value", "<script>alert(1)</script>");
  ottla("consume", "clean", "--from", "earliest", "--count", "1");
  await visitor.signIn();
  await visitor.open("/ui/topics/raw");
  await visitor.follow("Show the job");
  assert.match(await visitor.text(), /debug \+ "<i>"[^]*Output on broker 1[^]*<script>alert/);
  await visitor.look("function");
  await visitor.follow("Pause");
  await visitor.press("Pause job");
  await visitor.goTo("Jobs");
  assert.match(await visitor.text(), /tidy\s+Paused\s+function/);
});

scenario("a program keeps its lines when it is edited, and a job keeps its group", async (visitor) => {
  visitor.allow(400);
  const program = (limit) => `select(.value.total > ${limit}) # big ones\n| del(.value.card)`;
  ottla("topic", "create", "payments", "masked");
  ottla("function", "create", "mask", "--topic", "payments", "--to", "masked", "--jq", program(100));
  await visitor.signIn();
  await visitor.open("/ui/jobs/mask");
  await visitor.follow("Edit program");
  await visitor.fill("Value", (await visitor.field("Value").inputValue()).replace("100", "5"));
  await visitor.press("Review");
  await visitor.look("edit-program");
  await visitor.press("Change setting");
  assert.ok(Object.values(jsonLines(ottla("job", "describe", "mask", "--json"))[0].configs).includes(program(5)));
  ottla("produce", "payments", "--value", '{"total":200,"card":"4111"}');
  assert.equal(ottla("consume", "masked", "--from", "earliest", "--count", "1"), '{"total":200}\n');
  await visitor.open("/ui/actions/delete-topic/masked");
  assert.match(await visitor.text(), /job mask writes to masked/);
  await visitor.sees(async () => assert.equal(await visitor.open("/ui/actions/delete-group/ottla.job.mask"), 400));
  assert.throws(() => ottla("group", "delete", "ottla.job.mask", "--yes"), /ottla job delete mask/);
});

scenario("a program keeps its lines in the settings of its group", async (visitor) => {
  ottla("topic", "create", "cards", "hidden");
  ottla("function", "create", "hide", "--topic", "cards", "--to", "hidden", "--jq", "select(.value.total > 100) # big ones\n| del(.value.card)");
  const program = Object.entries(jsonLines(ottla("job", "describe", "hide", "--json"))[0].configs).find((it) => it[1].includes("# big"))[0];
  await visitor.signIn();
  await visitor.open(`/ui/groups/ottla.job.hide/settings?q=${program}`);
  await visitor.sees(async () => assert.equal(await visitor.link(`Change ${program}`).count(), 1));
  await visitor.follow(`Change ${program}`);
  await visitor.fill("Value", (await visitor.field("Value").inputValue()).replace("100", "5"));
  await visitor.press("Review");
  await visitor.press("Change setting");
  await eventually(() => {
    ottla("produce", "cards", "--value", '{"total":50,"card":"4111"}');
    assert.notEqual(ottla("consume", "hidden", "-f", "earliest", "-e"), "");
  });
  assert.equal(ottla("consume", "hidden", "--from", "earliest", "--count", "1"), '{"total":50}\n');
});

scenario("a replay has dead letters of its own, although the first ones were discarded", async (visitor) => {
  ottla("topic", "create", "replayed", "results");
  ottla("function", "create", "strict", "--topic", "replayed", "--to", "results", "--dead-letters", "dlq.strict", "--jq", 'error("wrong")');
  ottla("produce", "replayed", { input: "1\n2\n" });
  const hasOpen = (count) => visitor.sees(async () => assert.equal((await visitor.facts())["Open dead letters"], count));
  await visitor.open("/ui/jobs/strict");
  await hasOpen("2");
  ottla("group", "dead-letters", "discard", "ottla.job.strict", "--execute");
  await hasOpen("0");
  ottla("job", "pause", "strict");
  await eventually(() => ottla("group", "reset-offsets", "ottla.job.strict", "--topic", "replayed", "--to", "earliest", "--execute"));
  ottla("job", "resume", "strict");
  await hasOpen("2");
});

scenario("a webhook over HTTPS shows an unknown certificate, and then the records that it rejects", async (visitor) => {
  const { port, good, unknown } = JSON.parse(process.env.OTTLA_EXTRA);
  const received = [];
  const server = https.createServer({ key: unknown, cert: unknown }, async (request, response) => {
    received.push(Buffer.concat(await request.toArray()).toString());
    response.writeHead(received.at(-1) === "bad" ? 422 : 204).end();
  });
  server.listen(port, "127.0.0.1").unref();
  ottla("topic", "create", "hooked");
  ottla("push", "create", "hook", "--topic", "hooked", "--url", `https://localhost:${port}/in`, "--dead-letters", "dlq.hook", "--from", "earliest");
  ottla("produce", "hooked", { input: "good\nbad\n" });
  await visitor.open("/ui/jobs/hook");
  await visitor.sees(async () => assert.match(await visitor.text(), /certificate/));
  assert.deepEqual(received, []);
  server.setSecureContext({ key: good, cert: good });
  await visitor.sees(async () => assert.match(await visitor.text(), /last error was[^]*422/));
  assert.equal((await visitor.facts())["Open dead letters"], "1");
  await eventually(() => assert.ok(received.includes("good")));
  ottla("job", "delete", "hook", "--yes");
  server.closeAllConnections();
});

scenario("a capture shows its rows and the query for its table", async (visitor) => {
  ottla("topic", "create", "sales");
  ottla("produce", "sales", "--value", "1");
  ottla("capture", "create", "report", "--topic", "sales");
  ottla("capture", "flush", "report");
  const table = () => jsonLines(ottla("job", "describe", "report", "--json"))[0].table;
  for (let tries = 0; tries < 300 && table()?.rows !== 1; tries++) await new Promise((done) => setTimeout(done, 100));
  await visitor.signIn();
  await visitor.open("/ui/");
  await visitor.goTo("Jobs");
  assert.match(await visitor.text(), /report\s+Running\s+capture/);
  await visitor.follow("report");
  const text = await visitor.text();
  assert.match(text, /Rows\s+1\s+Rows with errors\s+0\s+Missed offsets\s+0/i);
  assert.match(text, /duckdb -c .*iceberg_scan.*file:\/\/.*\/report/);
  await visitor.look("capture");
});

run();
