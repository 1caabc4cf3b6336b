// Pages that must not be stale or incomplete, and previews that must be the plan that runs.

const { readFileSync } = require("node:fs");
const { crc32 } = require("node:zlib");
const { assert, eventually, jsonLines, ottla, registry, run, scenario, shell, urls } = require("./lab.js");

const lines = (count, prefix = "") => Array.from({ length: count }, (_, at) => `${prefix}${at}\n`).join("");
const records = (visitor) => visitor.page.locator(".stream .record");
const search = (visitor, topic, query = {}) => visitor.open(`/ui/topics/${topic}/messages?${new URLSearchParams(query)}`);
const dated = (times) => times.map((timestamp, value) => JSON.stringify({ value: `${value}`, timestamp })).join("\n");

scenario("a laptop shows twelve records, and an export from the second page has all matches", async (visitor) => {
  ottla("produce", "paged", { input: lines(146, "match ") });
  await visitor.page.setViewportSize({ width: 1366, height: 768 });
  await search(visitor, "paged", { q: "match" });
  const twelfth = await records(visitor).nth(11).boundingBox();
  await visitor.follow("Older");
  const [download] = await Promise.all([visitor.page.waitForEvent("download"), visitor.link("Export JSON").click()]);
  assert.equal(jsonLines(readFileSync(await download.path(), "utf8")).length, 146);
  assert.ok(twelfth.y + twelfth.height <= 768, `it ends at ${twelfth.y + twelfth.height}`);
});

scenario("following fetches a burst, counts what it leaves out, and notices a new topic", async (visitor) => {
  ottla("topic", "create", "burst");
  await search(visitor, "burst");
  const follow = visitor.page.getByRole("button", { name: "Follow live" });
  await follow.click();
  ottla("produce", "burst", { input: lines(250) });
  await eventually(async () => assert.equal(await records(visitor).count(), 250));
  await follow.click();
  ottla("produce", "burst", { input: lines(620) });
  await follow.click();
  await eventually(async () => assert.match(await visitor.text(".following"), /Up to 120 records were left out/));
  visitor.allow(404);
  ottla("topic", "delete", "burst", "--yes");
  ottla("produce", "burst", "--value", "again");
  await eventually(async () => assert.match(await records(visitor).first().textContent(), /again/));
  assert.match(await visitor.text(".following"), /created again/);
});

scenario("a page refreshes after a click in its table, or says that it is out of date", async (visitor) => {
  ottla("topic", "create", "watched");
  await visitor.page.clock.install();
  await visitor.open("/ui/topics/watched");
  const after = (check) => eventually(async () => (await visitor.page.clock.fastForward(5000), await check()));
  await visitor.page.locator("tbody td").first().click();
  ottla("produce", "watched", { input: lines(2) });
  await after(async () => assert.equal((await visitor.facts()).Records, "2"));
  assert.ok(await visitor.page.evaluate(() => document.activeElement.matches(".scrolls")));
  await visitor.page.route("**/ui/topics/watched", () => {});
  await after(async () => assert.equal(await visitor.page.locator("main").getAttribute("data-stale"), "failed"));
  assert.equal(await visitor.page.locator(".title .badge").isVisible(), false);
});

scenario("a reset covers all partitions of the group's topics, with the offsets that were shown", async (visitor) => {
  ottla("topic", "create", "spread", "--partitions", "4");
  ottla("produce", "spread", "-p", "3", { input: lines(5) });
  for (const group of ["by-hand", "by-command"]) ottla("group", "reset-offsets", group, "--topic", "spread:0", "--to", "0", "--execute");
  await visitor.signIn();
  await visitor.open("/ui/actions/reset-offsets/by-hand?to=latest&review=on");
  shell((await visitor.command()).replace("by-hand", "by-command"));
  ottla("produce", "spread", "-p", "3", { input: lines(2) });
  await visitor.fill(/to confirm/, "by-hand");
  await visitor.press("Reset offsets");
  for (const group of ["by-hand", "by-command"]) {
    const { lag, uncommitted_partitions } = jsonLines(ottla("group", "lag", group, "--json"))[0];
    assert.deepEqual([lag, uncommitted_partitions], [2, 0]);
  }
});

scenario("a change after the preview leads to a new preview", async (visitor) => {
  visitor.allow(409);
  await visitor.signIn();
  const createAgain = () => (ottla("topic", "delete", "changing", "--yes"), ottla("produce", "changing", "--value", "new"));
  ottla("produce", "changing", "--value", "old");
  for (const [target, button, change] of [
    ["delete-records/changing?before=latest", "Delete records", createAgain],
    ["delete-topic/changing?", "Delete topic", createAgain],
    ["change-setting/changing?kind=topic&setting=segment.ms&value=9d", "Change setting", () => ottla("config", "alter", "topic", "changing", "--set", "segment.ms=8d")],
  ]) {
    await visitor.open(`/ui/actions/${target}&review=on`);
    change();
    if (button.startsWith("Delete")) await visitor.fill(/to confirm/, "changing");
    await visitor.press(button);
    assert.match(await visitor.text("[role=alert]"), /preview was out of date/);
    assert.equal(ottla("consume", "changing", "-f", "earliest", "-e"), "new\n");
  }
});

scenario("the preview of a record fails where the change would, and follows the partitioner of the keys", async (visitor) => {
  visitor.allow(400);
  ottla("topic", "create", "keyed", "--partitions", "6", "--config", "cleanup.policy=compact", "--config", "max.message.bytes=90000");
  const keys = Array.from({ length: 12 }, (_, at) => `k${at}`);
  for (const key of keys) ottla("produce", "keyed", "-p", `${crc32(key) % 6}`, "--key", key, "--value", "v");
  await visitor.signIn();
  const preview = async (form) => (await visitor.page.request.post(`${urls[0]}/ui/topics/keyed/produce`, { form: { ...form, preview: "on" } })).text();
  assert.match(await preview({ key: "k", partition: "99" }), /from 0 to 5/);
  assert.match(await preview({ value: "v" }), /needs a key/);
  assert.match(await preview({ key: "k", value: "v".repeat(100_000) }), /max\.message\.bytes/);
  for (const key of keys.slice(0, 4)) assert.match(await preview({ key, tombstone: "on" }), new RegExp(`Partition: ${crc32(key) % 6}\\.`));
});

scenario("a time is typed as it is shown, and is inclusive even after a record with a wrong date", async (visitor) => {
  const start = Date.parse("2026-01-02T00:00:00Z");
  ottla("topic", "create", "timed", "--config", "retention.ms=-1");
  for (const times of [[start + 1e7], ...[0, 1, 2].map((part) => Array.from({ length: 300 }, (_, at) => start + (part * 300 + at) * 1000))]) {
    ottla("produce", "timed", "--input", "records", { input: dated(times) });
  }
  const newest = async () => (await records(visitor).first().locator("summary span").first().textContent()).trim();
  await search(visitor, "timed", { at: start + 700_000 });
  assert.equal(await newest(), "0:701");
  await visitor.fill("Begin at", await records(visitor).nth(5).locator("time").textContent());
  await visitor.press("Search");
  assert.equal(await newest(), "0:696");
});

scenario("a value that is cut or escaped is copied as it is", async (visitor) => {
  const value = `a\r\n${"b".repeat(100_000)}`;
  ottla("produce", "copied", "--input", "records", { input: JSON.stringify({ value }) });
  await visitor.page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await search(visitor, "copied", { record: "0:0" });
  await visitor.page.getByRole("button", { name: "Copy" }).click();
  await eventually(async () => assert.ok((await visitor.page.evaluate(() => navigator.clipboard.readText())) === value));
});

scenario("an aborted record is found only on request, and is marked", async (visitor) => {
  const exported = async (query) => (await fetch(`${urls[0]}/ui/topics/aborted/export?${query}`)).text();
  assert.equal(await exported("format=json"), "");
  assert.equal(jsonLines(await exported("uncommitted=on&format=json"))[0].transaction, "aborted");
  assert.match(await exported("uncommitted=on&format=csv&columns=@offset"), /headers,"'@offset","transaction"\r\n.*,0,"aborted"\r\n$/);
  await visitor.open("/ui/actions/resend-record/aborted?record=0:0&to=aborted&review=on");
  assert.match(await visitor.text(), /has not been committed[^]*never sent/);
  await visitor.look("resend-aborted");
});

scenario("a group that has never committed is listed with its backlog", async (visitor) => {
  await visitor.open("/ui/topics/backlog/groups");
  await visitor.sees(async () => assert.deepEqual((await visitor.rows())[0].slice(0, 2), ["fresh", "up to 30"]));
});

scenario("the row of a partition names its member", async (visitor) => {
  await visitor.open("/ui/groups/fresh");
  await visitor.sees(async () => assert.equal((await visitor.rows())[0][0], "backlog"));
  assert.match((await visitor.rows())[0].join("|"), /by-hand \/127\.0\.0\.1 \S{20,}/);
});

scenario("the topic of offsets gets neither partitions nor another policy", async (visitor) => {
  visitor.allow(400);
  await visitor.signIn();
  for (const action of ["add-partitions/__consumer_offsets?partitions=60", "change-setting/__consumer_offsets?kind=topic&setting=cleanup.policy&value=delete"]) {
    assert.equal(await visitor.open(`/ui/actions/${action}&review=on`), 400, await visitor.text());
  }
  assert.throws(() => ottla("topic", "alter", "__consumer_offsets", "-p", "60"));
});

scenario("the default policy for a compacted topic shows what it deletes", async (visitor) => {
  ottla("topic", "create", "table", "--config", "cleanup.policy=compact");
  ottla("produce", "table", "--input", "records", { input: JSON.stringify({ key: "k", value: "v", timestamp: Date.now() - 30 * 86_400_000 }) });
  await visitor.signIn();
  await visitor.open("/ui/actions/change-setting/table?kind=topic&setting=cleanup.policy&unset=on&review=on");
  assert.match(await visitor.text(), /compact -> delete[^]*delete existing records of table/);
});

scenario("the form of a record has an example of the schema, and its Protobuf messages", async (visitor) => {
  const at = { type: "long", logicalType: "timestamp-millis" };
  const fields = Object.entries({ id: "long", at, note: ["null", "string"], either: ["int", "string"], tags: { type: "array", items: "string" } });
  ottla("topic", "create", "avro", "protobuf");
  await registry("POST", "/subjects/avro-value/versions", { schema: JSON.stringify({ type: "record", name: "A", fields: fields.map(([name, type]) => ({ name, type })) }) });
  await registry("POST", "/subjects/protobuf-value/versions", { schemaType: "PROTOBUF", schema: 'syntax = "proto3"; message A { int32 id = 1; } message B { string text = 1; }' });
  await visitor.signIn();
  await visitor.open("/ui/topics/avro/produce");
  assert.deepEqual(Object.keys(JSON.parse(await visitor.field("Value").inputValue())), fields.map((it) => it[0]));
  await visitor.press("Produce");
  await visitor.page.locator(".record[open]").waitFor();
  ottla("topic", "create", "json");
  await registry("POST", "/subjects/json-value/versions", { schemaType: "JSON", schema: '{"type":"object","properties":{"id":{"type":"integer"}}}' });
  await visitor.open("/ui/topics/json/produce");
  assert.deepEqual(JSON.parse(await visitor.field("Value").inputValue()), { id: 0 });
  await visitor.open("/ui/topics/protobuf/produce");
  await visitor.choose("Message", "B");
  await visitor.fill("Value", '{"text": "second"}');
  await visitor.press("Preview");
  shell(`${await visitor.command()} --registry ${urls[0]}`);
  await visitor.press("Produce");
  const stored = jsonLines(ottla("consume", "protobuf", "--last", "9", "--json", "--decode", "--registry", urls[0]));
  assert.deepEqual(stored.map((it) => it.value), Array(2).fill({ text: "second" }));
});

scenario("the topics of a tenant are those that it owns, and its state binds its namespaces", async (visitor) => {
  ottla("tenant", "create", "acme", "--prefix", "legacy-");
  ottla("tenant", "create", "acme.prod");
  ottla("topic", "create", "acme.things", "legacy-things", "notacme.things");
  ottla("tenant", "suspend", "acme");
  await visitor.open("/ui/tenants/acme.prod");
  await visitor.sees(async () => assert.match(await visitor.text(), /Suspended[^]*tenant acme is suspended/));
  await visitor.open("/ui/tenants/acme");
  await visitor.follow("Topics");
  assert.deepEqual(await visitor.names(), ["acme.things", "legacy-things"]);
});

run();
