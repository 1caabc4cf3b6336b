// The cluster of compose.yaml, with a browser and `ottla` on its host. `cargo xtask docker` runs the scenarios one by one.

const { assert, jsonLines, ottla, run, scenario, shell } = require("./lab.js");

const SCHEMA = JSON.stringify({ type: "record", name: "Payment", fields: [{ name: "amount", type: "int" }] });

scenario("a newcomer creates a topic, and writes and reads an Avro record", async (visitor) => {
  await visitor.open("/ui/actions/create-topic?name=by-browser&review=on");
  await visitor.press("Create topic");
  await visitor.open("/ui/schemas");
  await visitor.follow("Register schema");
  await visitor.fill("Subject", "by-browser-value");
  await visitor.fill("Schema", SCHEMA);
  await visitor.press("Register");
  await visitor.open("/ui/topics/by-browser");
  await visitor.follow("Produce");
  await visitor.fill("Value", '{"amount": 7}');
  await visitor.press("Preview");
  const command = await visitor.command();
  await visitor.press("Produce");
  assert.match(await visitor.text(".record[open]"), /"amount": 7[^]*AVRO schema/);
  shell(command);
  const read = jsonLines(ottla("consume", "by-browser", "--from", "earliest", "--exit-at-end", "--decode"));
  assert.deepEqual(read, [{ amount: 7 }, { amount: 7 }]);
});

scenario("the killed broker is shown", async (visitor) => {
  visitor.allow(503, 504);
  await visitor.open("/ui/");
  await visitor.sees(async () => assert.match(await visitor.text(), /2 of 3/));
});

run();
