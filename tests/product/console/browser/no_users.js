// A broker as it starts without any setting.

const http = require("node:http");
const { assert, ottla, registry, run, scenario, urls } = require("./lab.js");

scenario("its pages are empty", async (visitor) => {
  for (const path of ["topics", "groups", "schemas", "acls", "roles", "quotas"]) {
    assert.equal(await visitor.open(`/ui/${path}`), 200);
    assert.match(await visitor.text(), /No \w+ to show/);
  }
});

scenario("a browser on its machine needs no sign-in, but other sites and proxies cannot use that", async (visitor) => {
  await visitor.open("/ui/actions/create-topic?name=open&review=on");
  await visitor.press("Create topic");
  const url = `${urls[0]}/ui/actions/delete-topic/open`;
  for (const headers of [{}, { origin: "http://127.0.0.1:1" }, { origin: "null" }, { origin: urls[0], "x-forwarded-for": "192.0.2.1" }]) {
    const response = await fetch(url, { method: "POST", headers, body: "confirmation=open", redirect: "manual" });
    assert.equal(response.status, 403, JSON.stringify(headers));
  }
  const site = http.createServer((_, response) => response.setHeader("content-type", "text/html").end("<p>Another site")).unref();
  await new Promise((resume) => site.listen(0, "127.0.0.1", resume));
  visitor.visitsOtherSites = true;
  await visitor.page.goto(`http://127.0.0.1:${site.address().port}/`);
  await visitor.page.setContent(`<form method=post action="${url}"><input name=confirmation value=open><button>Win</button></form>`);
  await visitor.press("Win");
  assert.match(await visitor.text("body"), /Cross-origin requests are not allowed/);
  assert.equal(ottla("topic", "list"), "open\n");
});

scenario("a topic is doubled and trimmed, and fields and quotas are shown", async (visitor) => {
  const orders = [1, 2, 3].map((id) => JSON.stringify({ id, customer: { name: `<b>${id}` } })).join("\n");
  ottla("produce", "open", { input: orders });
  await visitor.open(`/ui/topics/open/messages?columns=${encodeURIComponent(".id, .customer.name, .absent")}`);
  assert.deepEqual((await visitor.page.locator(".record .cells").first().locator("code").allTextContents()).slice(0, 2), ["3", "<b>3"]);
  await visitor.look("columns");
  await visitor.follow("Delete records");
  await visitor.fill("Before", "latest");
  await visitor.press("Review");
  await visitor.look("delete-records");
  ottla("produce", "open", "--value", "later");
  await visitor.fill(/to confirm/, "open");
  await visitor.press("Delete records");
  assert.equal(ottla("consume", "open", "-f", "earliest", "-e"), "later\n");
  await visitor.follow("Double partitions");
  await visitor.press("Double partitions");
  assert.match(await visitor.text(), /The partitions were doubled/);
  assert.equal(JSON.parse(ottla("topic", "describe", "open", "--json")).partitions.length, 2);
  ottla("quota", "set", "--user", "ann", "--producer-byte-rate", "2M");
  await visitor.goTo("Quotas");
  assert.match(await visitor.text(), /ann\s+producer_byte_rate\s+2.0 MiB\/s/);
});

// With OTTLA_SCREENSHOTS, this makes docs/images/console.png as readme-light.png.
scenario("the list names the format of records that have a schema", async (visitor) => {
  const fields = [["order", "int"], ["item", "string"], ["total", "double"], ["state", "string"]].map(([name, type]) => ({ name, type }));
  await registry("POST", "/subjects/purchases-value/versions", { schema: JSON.stringify({ type: "record", name: "Purchase", fields }) });
  const [customers, items] = [["ann", "ben", "chen", "dara", "eli"], ["kettle", "lamp", "notebook", "umbrella", "teapot", "chair", "atlas"]];
  const line = (at) => `${customers[at % 5]}|${JSON.stringify({ order: 1000 + at, item: items[at % 7], total: 9.5 + ((at * 37) % 90), state: at % 3 ? "paid" : "shipped" })}\n`;
  ottla("topic", "create", "purchases", "--partitions", "3");
  ottla("produce", "purchases", "--encode", "-k", "|", "--registry", urls[0], { input: Array.from({ length: 40 }, (_, at) => line(at)).join("") });
  await visitor.open("/ui/topics/purchases/messages");
  assert.equal(await visitor.page.locator(".record [data-format=AVRO]").count(), 40);
  await visitor.look("readme");
});

scenario("the command on its pages makes a user, after which changes need a sign-in", async (visitor) => {
  for (const path of ["users", "sign-in"]) {
    await visitor.open(`/ui/${path}`);
    assert.match(await visitor.text(), /no users yet[^]*ottla user create admin/);
  }
  await visitor.look("no-users");
  const password = ottla(...(await visitor.command()).split(" ").slice(1)).trim();
  await visitor.open("/ui/actions/create-topic?name=orders&review=on");
  assert.match(await visitor.text(), /You must sign in to make changes/);
  await visitor.open("/ui/sign-in");
  await visitor.enterPassword("admin", password);
  await visitor.open("/ui/actions/create-topic?name=orders&review=on");
  await visitor.press("Create topic");
  assert.equal(await visitor.text("h1"), "orders");
});

run();
