// Producing, following, resending and exporting records; registering and comparing schemas; sorting; partial lag.

const { readFileSync } = require("node:fs");
const { assert, eventually, jsonLines, ottla, run, scenario, shell, urls } = require("./lab.js");

const payment = (...more) => {
  const amount = { name: "amount", type: { type: "bytes", logicalType: "decimal", precision: 9, scale: 2 } };
  return JSON.stringify({ type: "record", name: "Payment", fields: [amount, ...more] }, null, 2);
};
const EMAIL = { name: "email", type: ["null", "string"], default: null };
const values = (visitor) => visitor.page.locator(".record summary > :last-child").allTextContents();
const stored = (topic) => jsonLines(ottla("consume", topic, "--last", "100", "--json", "--decode", "--registry", urls[0]));
const search = (visitor, topic, query) => visitor.open(`/ui/topics/${topic}/messages?${new URLSearchParams(query)}`);

for (const usesKeyboard of [false, true]) {
  const topic = usesKeyboard ? "by-keyboard" : "by-mouse";
  const look = (visitor, name) => usesKeyboard || visitor.look(name);

  scenario(`a schema is registered and compared, and a record is produced and resent ${topic}`, async (visitor) => {
    visitor.usesKeyboard = usesKeyboard;
    visitor.allow(400);
    ottla("topic", "create", topic);
    await visitor.signIn();
    await visitor.open("/ui/schemas");
    await visitor.follow("Register schema");
    await visitor.fill("Subject", `${topic}-value`);
    await visitor.fill("Schema", payment());
    await visitor.press("Register");
    await visitor.follow("Register version");
    await visitor.fill("Schema", payment({ name: "due", type: "int" }));
    await visitor.press("Check");
    assert.match(await visitor.text("[role=alert]"), /not compatible/);
    await visitor.fill("Schema", payment(EMAIL));
    await visitor.press("Check");
    await look(visitor, "register-schema");
    await visitor.press("Register");
    await visitor.follow("Compare versions");
    assert.match((await visitor.page.locator(".diff ins").allTextContents()).join(), /"email"/);
    await look(visitor, "compare-schemas");

    await visitor.open(`/ui/topics/${topic}`);
    await visitor.follow("Produce");
    await visitor.fill("Key", "customer-5");
    await visitor.fill("Value", '{"amount": 389.255}');
    await visitor.fill("Headers", "source=console");
    await visitor.press("Produce");
    assert.match(await visitor.text("[role=alert]"), /at amount: /);
    await visitor.fill("Value", '{"amount": 389.25,\n "email": "c5@example.com"}');
    await visitor.press("Preview");
    await look(visitor, "produce");
    const command = await visitor.command();
    await visitor.press("Produce");
    assert.match(await visitor.text(".record[open]"), /"amount": 389\.25[^]*AVRO schema/);
    await look(visitor, "record");
    shell(`${command} --registry ${urls[0]}`);
    await visitor.follow("Resend");
    await visitor.press("Review");
    await look(visitor, "resend");
    shell(await visitor.command());
    await visitor.press("Resend record");
    assert.match(visitor.page.url(), /record=0:3/);
    const expected = ["customer-5", { amount: 389.25, email: "c5@example.com" }, [{ name: "source", value: "console" }]];
    assert.deepEqual(stored(topic).map((it) => [it.key, it.value, it.headers]), Array(4).fill(expected));
    await search(visitor, topic, { path: "$.amount > 100 && $.email = c5@example.com" });
    assert.equal((await values(visitor)).length, 4);
    assert.equal(await visitor.page.locator(".record summary [data-format=AVRO]").count(), 4);
    await visitor.activate(visitor.page.locator(".record summary").first());
    await visitor.follow(visitor.page.locator(".record[open] a.badge"));
    assert.equal((await visitor.facts()).Version, "2");
  });

  scenario(`a topic is followed live ${topic}`, async (visitor) => {
    visitor.usesKeyboard = usesKeyboard;
    ottla("topic", "create", `live-${topic}`, "--partitions", "2");
    await search(visitor, `live-${topic}`, { q: "wanted" });
    await visitor.activate(visitor.page.getByRole("button", { name: "Follow live" }));
    for (const [partition, expected] of [["0", ["wanted 0"]], ["1", ["wanted 1", "wanted 0"]]]) {
      ottla("produce", `live-${topic}`, "-p", partition, { input: `other\nwanted ${partition}\n` });
      await eventually(async () => assert.deepEqual(await values(visitor), expected));
    }
    await look(visitor, "follow");
  });
}

scenario("searches match what is shown, in any format, and times are local", async (visitor) => {
  await search(visitor, "orders", { q: "müller" });
  assert.deepEqual(await values(visitor), ['{"name":"Müller"}']);
  const time = visitor.page.locator(".record time");
  assert.equal(await time.textContent(), "2026-01-02 09:00:00.123");
  await visitor.page.getByRole("button", { name: "Time zone: Asia/Tokyo" }).click();
  assert.equal(await time.textContent(), "2026-01-02 00:00:00.123");
  await search(visitor, "orders", { path: ".nmae == x" });
  assert.match(await visitor.text(".summary"), /None of these records has the path \.nmae/);
  visitor.allow(400);
  await search(visitor, "orders", { at: "@1798459200" });
  assert.match(await visitor.text(), /looks like seconds[^]*write 1798459200000/);
  await search(visitor, "orders", { "key-format": "int32", key: "7", at: "@1000000000000", order: "oldest" });
  assert.deepEqual(await values(visitor), ["=1+1"]);
  assert.match(await visitor.text(), /means 2001-09-09/);
  assert.equal(await visitor.text(".cluster-name.red"), "Production");
  assert.match(await visitor.page.title(), /orders · Production/);
});

scenario("what a search finds is exported", async (visitor) => {
  const exported = async (label) => {
    const [download] = await Promise.all([visitor.page.waitForEvent("download"), visitor.link(label).click()]);
    return [download.suggestedFilename(), readFileSync(await download.path(), "utf8")];
  };
  await search(visitor, "orders", { "key-format": "int32", partition: "0" });
  const [name, csv] = await exported("Export CSV");
  assert.equal(name, "orders.csv");
  assert.match(csv, /^\ufefftopic,partition,[^]*Müller[^]*,7,"'=1\+1",""\r\n$/);
  ottla("produce", "imported", "--input", "records", { input: (await exported("Export JSON"))[1] });
  assert.deepEqual(stored("imported").map((it) => it.key), [null, "\0\0\0\x07"]);
  const large = await fetch(`${urls[0]}/ui/topics/large/export?format=json`);
  assert.deepEqual([large.status, /too many records/.test(await large.text())], [400, true]);
});

scenario("lists are sorted by their figures, and one partition is reset", async (visitor) => {
  await visitor.signIn();
  await visitor.open("/ui/topics");
  await visitor.follow("Size");
  await visitor.sees(async () => assert.equal((await visitor.names())[0], "large"));
  await visitor.open("/ui/groups");
  await visitor.follow("Lag");
  await visitor.sees(async () => assert.deepEqual((await visitor.rows()).map((it) => it.slice(0, 2)), [["slow", "at least 2"], ["done", "0"]]));
  await visitor.look("groups-by-lag");
  await visitor.follow("slow");
  assert.match(await visitor.text(".notice.warning"), /1 partition without a committed offset holds 3 records/);
  await visitor.look("partial-lag");
  await visitor.follow("Reset orders-0");
  await visitor.fill("Position", "+1");
  await visitor.press("Review");
  assert.match(await visitor.command(), /--topic orders:0 --shift-by 1 --execute/);
  await visitor.fill(/to confirm/, "slow");
  await visitor.press("Reset offsets");
  await visitor.follow("1");
  assert.deepEqual(await values(visitor), ["=1+1"]);
});

scenario("a user who may only read cannot produce or resend", async (visitor) => {
  visitor.allow(403);
  await visitor.signIn("ann");
  await search(visitor, "orders", { record: "0:0" });
  assert.deepEqual([await visitor.link("Produce").count(), await visitor.link("Resend").count()], [0, 0]);
  for (const path of ["topics/orders/produce", "actions/resend-record/orders?record=0:0&to=orders"]) {
    assert.equal((await visitor.page.request.post(`${urls[0]}/ui/${path}`, { form: { value: "x" } })).status(), 403);
  }
});

run(() => {
  ottla("topic", "create", "orders", "--partitions", "2", "--config", "retention.ms=-1");
  const escaped = JSON.stringify({ value: '{"name":"M\\u00fcller"}', timestamp: Date.parse("2026-01-02T00:00:00.123Z") });
  ottla("produce", "orders", "-p", "0", "--input", "records", { input: escaped });
  ottla("produce", "orders", "-p", "0", "--key", "7", "--key-format", "int32", "--value", "=1+1");
  ottla("produce", "orders", "-p", "1", { input: "a\nb\nc\n" });
  ottla("produce", "large", { input: `${"x".repeat(500_000)}\n`.repeat(40) });
  ottla("group", "reset-offsets", "slow", "--topic", "orders:0", "--to", "earliest", "--execute");
  ottla("group", "reset-offsets", "done", "--topic", "orders", "--to", "latest", "--execute");
  ottla("user", "create", "ann", "--password-file", "-", { input: "secret" });
  ottla("acl", "create", "--allow", "User:ann", "--topic", "orders", "--operation", "read");
});
