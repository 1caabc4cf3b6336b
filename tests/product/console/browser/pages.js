// Every page that only reads. The topics orders and jobs and a group of each type are there already.

const { assert, eventually, ottla, register, run, scenario } = require("./lab.js");

for (const usesKeyboard of [false, true]) {
  scenario(`every page is reached by ${usesKeyboard ? "keyboard" : "mouse"}`, async (visitor) => {
    visitor.usesKeyboard = usesKeyboard;
    const look = (name) => usesKeyboard || visitor.look(name);
    const row = async (name) => (await visitor.rows()).find((cells) => cells[0] === name);
    const shows = (name, cells) => visitor.sees(async () => assert.deepEqual(await row(name), cells));
    await visitor.open("/ui/sign-in");
    await visitor.enterPassword("admin");
    await visitor.sees(async () => assert.match(await visitor.text(), /Healthy[^]*1 of 1[^]*Controller[^]*free/));
    await look("cluster");
    await visitor.follow("Broker 1");
    await visitor.fill("Filter settings", "founding.pass");
    await visitor.press("Filter");
    assert.doesNotMatch(await visitor.text(), /secret/);

    await visitor.goTo("Topics");
    assert.deepEqual(await visitor.names(), ["audit-log", "jobs", "orders", "payments"]);
    await visitor.sees(async () => assert.match((await row("orders")).join("|"), /^orders\|Healthy\|3\|1\|1,200\|[\d.]+ KiB$/));
    await look("topics");
    await visitor.follow("orders");
    await visitor.sees(async () => assert.deepEqual((await row("0")).slice(1, 7), ["Healthy", "Broker 1", "1", "0", "1,200", "1,200"]));
    await look("topic");
    await visitor.follow("Groups");
    await shows("billing", ["billing", "1,000", "classic", "Stable", "orders"]);
    assert.deepEqual(await visitor.names(), ["billing", "shipping", "totals"]);
    await visitor.follow("Settings");
    assert.deepEqual((await visitor.rows())[0], ["retention.ms", "259200000 3 days", "this topic", "Change"]);
    await look("settings");

    await visitor.goTo("Groups");
    assert.deepEqual((await visitor.rows()).map((cells) => cells[2]), ["classic", "consumer", "streams", "share"]);
    await visitor.sees(async () => assert.deepEqual((await visitor.rows()).map((cells) => cells[1]), ["1,000", "50", "up to 1,200", "7"]));
    await look("groups");
    await visitor.follow("billing");
    await visitor.sees(async () => assert.match((await row("orders")).join("|"), /^orders\|0\|1,000\|200\|1,200\|by-hand \/127\.0\.0\.1 \S{20,}\|Reset$/));
    await look("group");
    await visitor.follow("Settings");
    assert.match(await visitor.text(), /share\.auto\.offset\.reset/);
    await visitor.follow("Members");
    assert.equal((await visitor.rows())[0][3], "orders-0");

    await visitor.goTo("Schemas");
    assert.deepEqual(await visitor.rows(), [["orders-value", "AVRO", "BACKWARD", "2", "2"]]);
    await visitor.follow("orders-value");
    assert.equal(JSON.parse(await visitor.text("pre")).fields.length, 2);
    await look("subject");
    await visitor.follow("1");
    assert.equal(JSON.parse(await visitor.text("pre")).fields.length, 1);

    await visitor.goTo("Users");
    assert.deepEqual((await row("ann")).slice(2, 4), ["Role:analyst", "1 ACL"]);
    await look("users");
    await visitor.follow("Role:analyst");
    assert.deepEqual(await visitor.rows(), [["Role:analyst", "allow", "read", "topic beginning with order", "anywhere", "Remove"]]);
    await visitor.goTo("ACLs");
    await look("acls");
    await visitor.follow("Roles");
    assert.deepEqual(await visitor.rows(), [["Role:analyst", "User:ann", "1 ACL"]]);
  });
}

scenario("members of the other types of groups show what they are assigned", async (visitor) => {
  for (const [group, assigned] of [["shipping", /orders-2/], ["workers", /jobs-0/], ["totals", /task 0_2/]]) {
    await visitor.open(`/ui/groups/${group}/members`);
    assert.match((await visitor.rows())[0][3], assigned);
  }
  await visitor.look("members");
});

scenario("lists are sorted and filtered by the server", async (visitor) => {
  await visitor.open("/ui/topics");
  await visitor.follow("Partitions");
  assert.deepEqual((await visitor.names()).slice(0, 2), ["payments", "orders"]);
  await visitor.fill("Filter topics", "S");
  await visitor.press("Filter");
  assert.deepEqual(await visitor.names(), ["payments", "orders", "jobs"]);
  await visitor.open("/ui/topics?q=offsets&internal=on&page=99999999999999999999&sort=size");
  assert.deepEqual(await visitor.names(), ["__consumer_offsets internal"]);
  await visitor.open("/ui/groups");
  await visitor.choose("Type", "share");
  await visitor.press("Filter");
  assert.deepEqual(await visitor.names(), ["workers"]);
  await visitor.open("/ui/brokers/1");
  const first = await visitor.names();
  await visitor.follow("Next");
  assert.ok(first.length === 100 && !first.includes((await visitor.names())[0]));
  await visitor.follow("Previous");
  assert.deepEqual(await visitor.names(), first);
});

scenario("the first link skips the navigation, and a slash leads to the search", async (visitor) => {
  const { page } = visitor;
  const focused = () => page.evaluate(() => document.activeElement.ariaLabel ?? document.activeElement.id);
  await visitor.open("/ui/topics");
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await page.waitForFunction(() => document.activeElement.id === "content");
  await page.keyboard.press("/");
  assert.equal(await focused(), "Filter topics");
  await page.keyboard.type("a/b");
  assert.equal(await visitor.field("Filter topics").inputValue(), "a/b");
  await visitor.open("/");
  await page.keyboard.press("/");
  assert.equal(await focused(), "Find a topic");
});

scenario("a deletion names the topic's readers, and is not offered for internal topics", async (visitor) => {
  visitor.allow(400);
  await visitor.open("/ui/actions/delete-topic/orders");
  assert.match(await visitor.text(), /This topic is read by groups .*billing \(active\)/);
  assert.equal(await visitor.open("/ui/topics/__consumer_offsets"), 200);
  assert.equal(await visitor.link("Delete topic").count(), 0);
  assert.equal(await visitor.open("/ui/actions/delete-topic/__consumer_offsets"), 400);
  assert.match(await visitor.text("[role=alert]"), /deletes all groups and their committed offsets/);
});

scenario("a page follows the cluster, and commands are copied", async (visitor) => {
  await visitor.page.clock.install();
  await visitor.open("/ui/topics/audit-log");
  ottla("produce", "audit-log", { input: "a\nb\n" });
  await visitor.page.clock.fastForward(5000);
  await visitor.page.locator(".facts > div", { hasText: "Records" }).getByText("2", { exact: true }).waitFor();
  await visitor.page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await visitor.follow("Delete topic");
  await visitor.page.getByRole("button", { name: "Copy" }).click();
  await eventually(async () => assert.equal(await visitor.page.evaluate(() => navigator.clipboard.readText()), await visitor.command()));
});

scenario("what does not exist has a page that says so", async (visitor) => {
  visitor.allow(404);
  for (const path of ["nothing", "topics/none", "groups/none", "groups/%FF", "schemas/none", "schemas/orders-value?version=9", "brokers/9", "actions/none", "topics/none/groups"]) {
    assert.equal(await visitor.open(`/ui/${path}`), 404, path);
    assert.equal(await visitor.text("h1"), "Not found");
  }
  await visitor.look("not-found");
});

run(async () => {
  ottla("topic", "create", "payments", "--partitions", "6");
  ottla("topic", "create", "audit-log");
  ottla("config", "alter", "topic", "orders", "--set", "retention.ms=259200000");
  ottla("user", "create", "ann");
  ottla("role", "grant", "analyst", "ann");
  ottla("acl", "create", "--allow", "Role:analyst", "--operation", "read", "--topic", "order*");
  await register("orders-value", ["id"]);
  await register("orders-value", ["id", "customer"]);
});
