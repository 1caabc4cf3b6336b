// The cluster of `three_brokers.js`, after broker 3 was killed.

const { assert, run, scenario } = require("./lab.js");

scenario("pages say what is down, and show the rest", async (visitor) => {
  visitor.allow(503, 504);
  await visitor.agreesOnHealth("critical");
  await visitor.sees(async () => assert.match(await visitor.text(), /no leader for 1 partition: single-1[^]*Broker 3 at .* is out of service[^]*out of sync/));
  await visitor.look("broker-down");
  await visitor.follow(visitor.link("Show the topics").first());
  const row = async (name) => (await visitor.rows()).find((cells) => cells[0] === name).slice(1, 5);
  await visitor.sees(async () => {
    assert.deepEqual(await row("orders"), ["Under-replicated", "3", "3", "30"]);
    assert.deepEqual(await row("single"), ["No leader", "2", "1", "–"]);
  });
  await visitor.follow("orders");
  await visitor.sees(async () => assert.match(await visitor.text(), /3 \(not in sync\)/));
  await visitor.look("topic-degraded");
  await visitor.open("/ui/topics/single/messages");
  assert.match(await visitor.text(), /1 partition cannot be searched: single-1 has no leader/);
  await visitor.goTo("Groups");
  await visitor.sees(async () => assert.equal((await visitor.rows())[0][1], "30"));
});

run();
