// Reading and searching the records of topics. A search pauses after 32 MiB.

const { once } = require("node:events");
const http = require("node:http");
const { assert, eventually, ottla, register, registry, run, scenario, urls } = require("./lab.js");

const HOSTILE = `<img src=x onerror=alert(1)></pre></details><template></template>\u202e`;
const ADMIN = { authorization: `Basic ${btoa("admin:secret")}` };
let between;

const lines = (visitor) => visitor.page.locator(".record summary").evaluateAll((all) => all.map((it) => [...it.children].slice(1).map((cell) => cell.textContent)));
const places = async (visitor) => (await lines(visitor)).map((it) => it[0]);
const keys = async (visitor) => (await lines(visitor)).map((it) => it[1]);
const range = (from, to) => Array.from({ length: Math.abs(to - from) + 1 }, (_, at) => (from < to ? from + at : from - at));
const search = (visitor, topic, query) => visitor.open(`/ui/topics/${topic}/messages?${new URLSearchParams(query)}`);

async function searches() {
  const page = await (await fetch(`${urls[0]}/metrics`, { headers: ADMIN })).text();
  return Number(/^ottla_http_streamed_pages (\d+)/m.exec(page)[1]);
}

for (const usesKeyboard of [false, true]) {
  scenario(`records are found and opened by ${usesKeyboard ? "keyboard" : "mouse"}`, async (visitor) => {
    visitor.usesKeyboard = usesKeyboard;
    await visitor.signIn();
    await visitor.open("/ui/topics/orders");
    await visitor.follow("Messages");
    assert.deepEqual(await keys(visitor), range(249, 150).map((it) => `k${it}`));
    await visitor.fill("Filter", "$.total >= 248");
    await visitor.activate(visitor.field("More options"), "Space");
    await visitor.choose("Order", "Oldest first");
    await visitor.press("Search");
    assert.deepEqual(await keys(visitor), ["k248", "k249"]);
    assert.match(await visitor.text(".summary"), /2 found in 250 records.*End of results/);
    await visitor.activate(visitor.page.locator(".record summary").first());
    assert.match(await visitor.text(".record[open] dl"), /Partition 2, offset 48[^]*shop: north[^]*"total": 248/);
    if (!usesKeyboard) await visitor.look("messages");
  });
}

scenario("pages show each record once, in the order of time, in both directions", async (visitor) => {
  await visitor.signIn();
  for (const [order, more, expected] of [["newest", "Older", range(249, 0)], ["oldest", "Newer", range(0, 249)]]) {
    await search(visitor, "orders", { order });
    const seen = await keys(visitor);
    while (await visitor.link(more).count()) {
      await visitor.follow(more);
      seen.push(...(await keys(visitor)));
    }
    assert.deepEqual(seen, expected.map((it) => `k${it}`));
  }
});

scenario("a search begins at an offset or a time, and filters by text, key and header", async (visitor) => {
  await visitor.signIn();
  for (const [query, expected] of [
    [{ partition: 1, at: 2 }, ["1:2", "1:1", "1:0"]],
    [{ partition: 1, at: 98, order: "oldest" }, ["1:98", "1:99"]],
    [{ at: between, order: "oldest" }, range(0, 49).map((it) => `2:${it}`)],
    [{ at: between, key: "k249" }, []],
    [{ at: between, key: "k199" }, ["1:99"]],
    [{ at: "2999-01-01", order: "oldest" }, []],
    [{ key: "k7" }, ["0:7"]],
    [{ key: "k7 ", q: '"to": "Customer-7"', header: "shop: south" }, ["0:7"]],
    [{ q: "shop: north", key: "k200" }, ["2:0"]],
    [{ q: "CUSTOMER-123" }, ["1:23"]],
    [{ q: "north", key: "k200" }, ["2:0"]],
    [{ header: "shop=north", path: "total < 202" }, ["2:1", "2:0"]],
    [{ header: "shop=south", key: "k200" }, []],
    [{ header: "shop", key: "k1" }, ["0:1"]],
  ]) {
    await search(visitor, "orders", query);
    assert.deepEqual(await places(visitor), expected, JSON.stringify(query));
  }
  for (const [query, message] of [[{ path: "$..a" }, /is invalid at/], [{ path: ".total < 1,000" }, /cannot have a comma/], [{ at: "soon" }, /must be an offset/], [{ partition: 3 }, /from 0 to 2/], [{ unread: "0.x" }, /link is invalid/]]) {
    await search(visitor, "orders", query);
    assert.match(await visitor.text("[role=alert]"), message);
  }
});

scenario("Avro and Protobuf are decoded, also for filters, for those who may read the schema", async (visitor) => {
  await visitor.signIn();
  await search(visitor, "typed", { path: "to = Ann" });
  assert.deepEqual((await lines(visitor)).map((it) => it[2]), ['{"to":"Ann"}', '{"to":"Ann"}']);
  assert.match(await visitor.page.locator(".stream").textContent(), /PROTOBUF schema 2[^]*AVRO schema 1/);
  await visitor.page.context().clearCookies();
  await visitor.signIn("ann");
  await search(visitor, "typed", {});
  assert.match(await visitor.page.locator(".stream").textContent(), /Not decoded: the data uses.*permission to read[^]*AVRO schema 1/);
});

scenario("a user reads only the topics that ACLs allow", async (visitor) => {
  visitor.allow(403, 404);
  await visitor.signIn("ann");
  assert.equal(await search(visitor, "orders", {}), 403);
  assert.equal(await search(visitor, "large", {}), 404);
});

scenario("hostile keys, values and headers stay text, and long ones are cut", async (visitor) => {
  await visitor.signIn();
  await search(visitor, "hostile", { order: "oldest", q: HOSTILE });
  assert.equal(await visitor.page.locator("main img").count(), 0);
  assert.deepEqual((await lines(visitor))[0].slice(1), Array(2).fill(HOSTILE.replace("\u202e", "\\u{202e}")));
  await search(visitor, "hostile", {});
  assert.match((await lines(visitor))[0][2], /^\\xff\[\[\[/);
  assert.ok((await visitor.page.content()).length < 200_000);
  await visitor.look("hostile-messages");
});

scenario("a search pauses at its limit and goes on", async (visitor) => {
  await visitor.signIn();
  await search(visitor, "large", { key: "needle" });
  assert.match(await visitor.text(".summary"), /0 found.*ottla\.http\.search\.bytes\.max/);
  await visitor.follow("Continue search");
  assert.deepEqual(await places(visitor), ["0:0"]);
});

scenario("searches are limited, and end when they are stopped or nobody waits for them", async (visitor) => {
  // The user's quota of 2 MiB a second holds them up.
  await visitor.signIn("slow");
  const target = `${urls[0]}/ui/topics/large/messages?key=none`;
  const leaving = new AbortController();
  const begin = () => fetch(target, { headers: { authorization: `Basic ${btoa("slow:secret")}` }, signal: leaving.signal });
  const others = await Promise.all(range(1, 7).map(begin));
  await visitor.page.goto(target, { waitUntil: "commit" });
  const refused = await begin();
  assert.deepEqual([...others, refused].map((it) => it.status), [...Array(7).fill(200), 503]);
  await visitor.page.getByRole("button", { name: "Stop" }).evaluate((it) => it.click());
  await eventually(async () => assert.equal(await searches(), 7));
  assert.equal(await visitor.text(".stopped"), "Stopped.");
  const left = Date.now();
  leaving.abort();
  await eventually(async () => assert.equal(await searches(), 0));
  console.log(`searches_ended_within_ms=${Date.now() - left}`);
});

scenario("a reader that does not read loses its search", async () => {
  const request = http.get(`${urls[0]}/ui/topics/large/messages`, { headers: ADMIN });
  const [response] = await once(request, "response");
  await eventually(async () => assert.equal(await searches(), 0));
  let page = "";
  for await (const piece of response) page += piece;
  assert.ok(page.includes('class="record"') && !page.includes('class="summary"'));
});

run(async () => {
  const produce = (topic, input, ...options) => ottla("produce", topic, ...options, { input });
  const order = (it) => `k${it}|${JSON.stringify({ to: `Customer-${it}`, total: it })}\n`;
  ottla("topic", "create", "orders", "--partitions", "3");
  produce("orders", range(0, 99).map(order).join(""), "-k", "|", "-p", "0", "-H", "shop=south");
  produce("orders", range(100, 199).map(order).join(""), "-k", "|", "-p", "1", "-H", "shop=south", "-z", "lz4");
  between = new Date(Math.ceil(Date.now() / 1000) * 1000).toISOString();
  await eventually(() => assert.ok(Date.now() > Date.parse(between)));
  produce("orders", range(200, 249).map(order).join(""), "-k", "|", "-p", "2", "-H", "shop=north");

  for (const topic of ["typed", "hostile", "large"]) ottla("topic", "create", topic, "--partitions", "1");
  await register("typed-value", ["to"]);
  await registry("POST", "/subjects/secret/versions", { schemaType: "PROTOBUF", schema: 'syntax = "proto3"; message Order { string to = 2; }' });
  produce("typed", "\0\0\0\0\x01\x06Ann\n\0\0\0\0\x02\0\x12\x03Ann\n");
  produce("hostile", `${HOSTILE}|${HOSTILE}\n`, "-k", "|", "-H", `${HOSTILE}=${HOSTILE}`);
  produce("hostile", Buffer.concat([Buffer.from([0xff]), Buffer.from("[".repeat(900_000) + "\n")]));
  produce("large", "needle|x\n" + `hay|${"<".repeat(100_000)}\n`.repeat(500), "-k", "|");

  for (const user of ["ann", "slow"]) ottla("user", "create", user, "--password-file", "-", { input: "secret" });
  ottla("acl", "create", "--allow", "User:slow", "--topic", "large", "--operation", "read");
  ottla("quota", "set", "--user", "slow", "--consumer-byte-rate", "2M");
  ottla("acl", "create", "--allow", "User:ann", "--topic", "typed", "--operation", "read");
  ottla("acl", "create", "--allow", "User:ann", "--topic", "orders", "--operation", "describe");
});
