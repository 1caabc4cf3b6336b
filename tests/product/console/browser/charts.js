// Charts, and records that other brokers lead. There are three brokers, with TLS between them.

const { assert, eventually, ottla, run, scenario, urls } = require("./lab.js");

const chart = (visitor, title) => visitor.page.locator(".chart", { has: visitor.page.getByRole("heading", { name: title, exact: true }) });
// The highest value of each broker.
const highest = (visitor, title) => chart(visitor, title).locator("tbody td:last-child").allInnerTexts();

scenario("a search finds the records of all leaders, at any broker", async (visitor) => {
  for (const url of urls) {
    await visitor.open("/ui/topics/orders/messages?q=first", url);
    await visitor.sees(async () => assert.equal(await visitor.page.locator(".record").count(), 3));
  }
});

scenario("a leader knows the user of another broker's HTTP port", async () => {
  const headers = { authorization: `Basic ${btoa("writer:secret")}`, "content-type": "application/vnd.kafka.json.v2+json" };
  for (const partition of [0, 1, 2]) {
    const path = `${urls[0]}/topics/orders/partitions/${partition}`;
    const write = () => fetch(path, { method: "POST", headers, body: JSON.stringify({ records: [{ value: 1 }] }) });
    await eventually(async () => assert.equal((await write()).status, 200));
    assert.equal((await fetch(`${path}/records`, { headers })).status, 403);
  }
});

scenario("the cluster, a topic and a group have a line for each broker", async (visitor) => {
  visitor.usesKeyboard = true;
  await visitor.signIn();
  await visitor.open("/ui/topics/orders");
  await visitor.follow("Charts");
  await visitor.sees(async () => {
    for (const partition of ["0", "1", "2"]) ottla("produce", "orders", "-p", partition, { input: "more\n".repeat(100) });
    assert.match((await highest(visitor, "Produced records")).join(" "), /^([\d.,]+\/s ?){3}$/);
  });
  await visitor.open("/ui/groups/billing");
  await visitor.follow("Charts");
  await visitor.sees(async () => assert.match((await highest(visitor, "Lag in records")).join(" "), /^[1-9][\d,.]*$/));
  await visitor.look("group-charts");
  await visitor.goTo("Charts");
  assert.match((await highest(visitor, "Memory")).join(" "), /^([\d.]+ MiB ?){3}$/);
  const lines = await chart(visitor, "Memory").locator(".line").evaluateAll((all) => all.map((it) => it.getAttribute("d")));
  assert.deepEqual(lines.map((it) => /^M\d+ [\d.]+h0/.test(it)), [true, true, true]);
  await visitor.look("charts");
  await visitor.follow("Week");
  assert.match(await chart(visitor, "Memory").innerText(), /\d\d-\d\d \d\d:\d\d[^]*MiB[^]*Total/);
  await visitor.follow("15 minutes");
  await visitor.page.setViewportSize({ width: 1360, height: 800 });
  const isCutOff = (all) => all.some((it) => it.scrollWidth > it.clientWidth);
  assert.equal(await visitor.page.locator(".chart").evaluateAll(isCutOff), false);
});

scenario("a user sees only the charts that ACLs allow", async (visitor) => {
  visitor.allow(403, 404);
  await visitor.signIn("ann");
  for (const [path, status] of [["charts", 403], ["topics/orders/charts", 404], ["groups/billing/charts", 404]]) {
    assert.equal(await visitor.open(`/ui/${path}`), status);
  }
});

scenario("the chart of a group leaves out a topic that the user cannot see", async (visitor) => {
  ottla("produce", "hidden", { input: "order\n".repeat(50) });
  ottla("produce", "shown", { input: "order\n".repeat(7) });
  ottla("group", "reset-offsets", "both", "--topic", "hidden", "--topic", "shown", "--to", "earliest", "--execute");
  ottla("acl", "create", "--allow", "User:ann", "--topic", "shown", "--group", "both", "--operation", "describe");
  for (const [user, lag] of [["admin", "57"], ["ann", "7"]]) {
    await visitor.signIn(user);
    await visitor.open("/ui/groups/both/charts");
    await visitor.sees(async () => assert.deepEqual(await highest(visitor, "Lag in records"), [lag]));
  }
});

run(() => {
  ottla("topic", "create", "orders", "--replica-assignment", "1:2:3,2:3:1,3:1:2");
  for (const partition of ["0", "1", "2"]) ottla("produce", "orders", "-p", partition, { input: "first\n" });
  ottla("group", "reset-offsets", "billing", "--topic", "orders", "--to", "earliest", "--execute");
  for (const user of ["ann", "writer"]) ottla("user", "create", user, "--password-file", "-", { input: "secret" });
  ottla("acl", "create", "--allow", "User:writer", "--topic", "orders", "--operation", "write");
});
