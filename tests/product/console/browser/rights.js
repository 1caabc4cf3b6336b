// Signing in and out, and what users with few rights, and visitors without a name, see and do.

const { assert, ottla, register, run, scenario, urls } = require("./lab.js");

const newUser = (name) => ottla("user", "create", name, "--password-file", "-", { input: "secret" });
const snapshot = () => [["topic", "list", "--json"], ["group", "describe", "billing"], ["user", "list"], ["acl", "list"]].map((it) => ottla(...it));
const ACL = "principal=User:ann&permission=ALLOW&operation=DESCRIBE&type=TOPIC&pattern=LITERAL";
// With the name that confirms each.
const CHANGES = [
  ["create-topic?name=mine"],
  ["add-partitions/orders?partitions=5"],
  ["delete-topic/orders", "orders"],
  ["delete-topic/salaries", "salaries"],
  ["change-setting/orders?kind=topic&setting=retention.ms&value=1"],
  ["change-setting/1?kind=broker&setting=log.retention.ms&value=1"],
  ["reset-offsets/billing?to=earliest", "billing"],
  ["delete-group/billing", "billing"],
  ["create-user?name=mine"],
  ["delete-user/admin", "admin"],
  ["change-password/admin"],
  [`add-acl?${ACL}&resource=salaries`],
  [`remove-acl?${ACL}&resource=orders`],
  ["set-compatibility/orders-value?level=NONE"],
  ["delete-subject/orders-value", "orders-value"],
];

// Sends the confirmation of every action, as if its button were there.
async function changesNothing(visitor) {
  visitor.allow(403, 404);
  const before = snapshot();
  for (const [action, confirmation = ""] of CHANGES) {
    const status = await visitor.page.evaluate(
      async ([url, form]) => (await fetch(url, { method: "POST", body: new URLSearchParams(form) })).status,
      [`/ui/actions/${action}`, { confirmation, password: "x", offsets: "orders:0:0" }],
    );
    assert.ok([403, 404].includes(status), `${action}: ${status}`);
  }
  assert.deepEqual(snapshot(), before);
}

scenario("a user sees only what ACLs allow, and the rest looks as if it did not exist", async (visitor) => {
  visitor.allow(403, 404);
  await visitor.signIn("ann");
  await visitor.open("/ui/");
  assert.deepEqual([(await visitor.facts()).Topics, await visitor.text(".title .badge")], ["1", "Not fully checked"]);
  for (const [path, names] of [["topics?internal=on", ["orders"]], ["groups", ["billing"]], ["topics/orders/groups", ["billing"]], ["groups/billing", ["orders"]], ["schemas", ["orders-value"]]]) {
    await visitor.open(`/ui/${path}`);
    await visitor.sees(async () => assert.deepEqual(await visitor.names(), names, path));
    assert.doesNotMatch(await visitor.page.content(), /salaries|payroll|Delete|Create|Reset|Users/);
  }
  for (const [kind, hidden] of [["topics", "salaries"], ["groups", "payroll"], ["schemas", "salaries-value"], ["actions/delete-topic", "salaries"]]) {
    assert.equal(await visitor.open(`/ui/${kind}/${hidden}`), 404);
    const text = await visitor.text();
    await visitor.open(`/ui/${kind}/none`);
    assert.equal(await visitor.text(), text.replace(hidden, "none"));
  }
  for (const path of ["users", "acls", "roles", "brokers/1", "topics/orders/settings"]) {
    assert.equal(await visitor.open(`/ui/${path}`), 403, path);
  }
  await changesNothing(visitor);
});

scenario("a visitor who has not signed in only reads, whatever ACLs allow", async (visitor) => {
  await visitor.open("/ui/topics/salaries");
  await visitor.follow("Delete topic");
  assert.match(await visitor.command(), /^ottla topic delete salaries/);
  assert.equal(await visitor.page.getByRole("button", { name: "Delete topic" }).count(), 0);
  await changesNothing(visitor);
  await visitor.follow("Sign in");
  await visitor.look("sign-in");
  await visitor.enterPassword("admin");
  await visitor.page.getByRole("button", { name: "Delete topic" }).waitFor();
});

scenario("a wrong password is refused, and signing out drops the cookie", async (visitor) => {
  visitor.allow(403);
  const cookies = () => visitor.page.context().cookies();
  await visitor.open("/ui/sign-in");
  await visitor.enterPassword("ann", "wrong");
  assert.match(await visitor.text("[role=alert]"), /Invalid username or password/);
  assert.deepEqual(await cookies(), []);
  await visitor.enterPassword("ann");
  const [cookie] = await cookies();
  assert.deepEqual([cookie.httpOnly, cookie.sameSite], [true, "Strict"]);
  // Anonymous clients see both subjects here, and ann one.
  const subjects = await fetch(`${urls[0]}/subjects`, { headers: { cookie: `${cookie.name}=${cookie.value}` } });
  assert.equal((await subjects.json()).length, 2, "the registry does not take the cookie");
  visitor.usesKeyboard = true;
  await visitor.press("Sign out");
  assert.deepEqual(await cookies(), []);
});

scenario("a session ends with its user's password", async (visitor) => {
  newUser("bob");
  for (const [password, change] of [["secret", ["password", "bob", { input: "other" }]], ["other", ["delete", "bob", "--yes"]]]) {
    await visitor.signIn("bob", password);
    await visitor.open("/ui/");
    assert.equal(await visitor.text(".who"), "bob");
    ottla("user", ...change);
    await visitor.sees(async () => assert.equal(await visitor.text(".who"), "Read only"));
  }
});

scenario("users change their own password, and a form outlasts the session", async (visitor) => {
  visitor.allow(403);
  newUser("cleo");
  ottla("acl", "create", "--allow", "cleo", "--operation", "write", "--topic", "orders");
  await visitor.signIn("cleo");
  await visitor.open("/ui/");
  await visitor.follow(visitor.link("Password"));
  for (const [current, result] of [["wrong", /Invalid username or password/], ["secret", /The password was changed/]]) {
    await visitor.fill("Current password", current);
    await visitor.fill("New password", "other");
    await visitor.press("Change password");
    assert.match(await visitor.text(), result);
  }
  await visitor.signIn("cleo", "other");
  await visitor.open("/ui/topics/orders/produce");
  await visitor.choose("Value format", "text");
  await visitor.fill("Value", "two\nlines");
  await visitor.page.context().clearCookies();
  await visitor.press("Produce");
  assert.match(await visitor.text(), /Nothing was changed/);
  await visitor.signIn("cleo", "other");
  await visitor.press("Send again");
  assert.equal(ottla("consume", "orders", "--last", "1"), "two\nlines\n");
});

scenario("signing in leads only to pages of the console", async (visitor) => {
  await visitor.open("/ui/sign-in?next=//other.example/ui/");
  await visitor.enterPassword("admin");
  assert.equal(visitor.page.url(), `${urls[0]}/ui/`);
});

run(async () => {
  newUser("ann");
  ottla("topic", "create", "orders", "salaries");
  ottla("produce", "orders", { input: "order\n" });
  for (const group of ["billing", "payroll"]) {
    ottla("group", "reset-offsets", group, "--topic", "orders", "--topic", "salaries", "--to", "latest", "--execute");
  }
  await register("orders-value");
  await register("salaries-value");
  ottla("acl", "create", "--allow", "ann", "--operation", "describe", "--topic", "orders", "--group", "billing");
  ottla("acl", "create", "--allow", "ann", "--operation", "read", "--topic", "subject:orders-value");
});
