// A healthy cluster. `broker_down.js` goes on with its topics.

const { assert, eventually, ottla, run, scenario, urls } = require("./lab.js");

scenario("one sign-in is valid on all brokers, and each shows the figures of all leaders", async (visitor) => {
  await visitor.signIn();
  for (const [at, url] of urls.entries()) {
    await visitor.open(`/ui/actions/create-topic?name=made-at-${at}&review=on`, url);
    await visitor.press("Create topic");
    assert.equal(await visitor.text("h1"), `made-at-${at}`);
    await visitor.open("/ui/topics/orders", url);
    await visitor.sees(async () => assert.equal((await visitor.facts()).Records, "30"));
    await visitor.open("/ui/groups", url);
    await visitor.sees(async () => assert.deepEqual(await visitor.rows(), [["billing", "30", "classic", "Empty", "orders"]]));
  }
  await visitor.agreesOnHealth("healthy");
  await visitor.look("three-brokers");
});

scenario("a confirmation is valid once, on any broker", async (visitor) => {
  await visitor.signIn();
  await visitor.open("/ui/topics/made-at-0/produce");
  const form = { value: "once", reviewed: await visitor.page.locator("[name=reviewed]").inputValue() };
  const statuses = [];
  for (const url of [urls[1], urls[2], urls[0]]) {
    statuses.push((await visitor.page.request.post(`${url}/ui/topics/made-at-0/produce`, { form, maxRedirects: 0 })).status());
  }
  assert.deepEqual(statuses, [303, 409, 409]);
});

run(async () => {
  for (const url of urls) {
    const isWhole = async () => assert.match(await (await fetch(`${url}/ui/`)).text(), /3 of 3/);
    await eventually(isWhole);
  }
  ottla("topic", "create", "orders", "--partitions", "3", "--replication-factor", "3");
  ottla("topic", "create", "single", "--replica-assignment", "1,3");
  for (const partition of "012") ottla("produce", "orders", "--partition", partition, { input: "order\n".repeat(10) });
  ottla("group", "reset-offsets", "billing", "--topic", "orders", "--to", "earliest", "--execute");
});
