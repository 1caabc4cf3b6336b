// Names with markup, quotes, steps of paths and invisible characters: they stay text on pages, their links lead to them,
// and their commands name them and nothing else.

const { assert, jsonLines, ottla, register, registry, run, scenario, shell } = require("./lab.js");

const MARKUP = `<img src=x onerror=alert(1)>"'</td><script>alert(2)</script>`;
// With how each is shown.
const NAMES = [
  [MARKUP],
  ["a'; echo $(id) `id` !! #"],
  ["../x/?a=%2F&b#c"],
  [".."],
  ["~"],
  ["--help"],
  ["left\u202eright\nnext\u001b[2J", "left\\u{202e}right\\u{a}next\\u{1b}[2J"],
  ["w".repeat(300), `${"w".repeat(256)}…`],
].map(([name, shown = name]) => ({ name, shown }));

const groups = () => jsonLines(ottla("group", "list", "--json")).map((it) => it.group ?? it.id);
const newGroup = (name) => ottla("group", "reset-offsets", "--topic", "orders", "--to", "0", "--execute", "--", name);

async function hasNoInjection(visitor) {
  assert.equal(await visitor.page.locator("main img, main script").count(), 0);
  assert.doesNotMatch(await visitor.page.content(), /[\u202e\u001b]/);
}

scenario("groups are shown, and deleted by button and by command", async (visitor) => {
  await visitor.signIn();
  NAMES.forEach(({ name }) => newGroup(name));
  await visitor.open("/ui/groups");
  await hasNoInjection(visitor);
  await visitor.look("hostile-groups");
  for (const [at, { name, shown }] of NAMES.entries()) {
    const others = NAMES.slice(at + 1).map((it) => it.name).sort();
    await visitor.follow(shown);
    assert.equal(await visitor.text("h1"), shown);
    await visitor.follow("Delete group");
    await hasNoInjection(visitor);
    shell(await visitor.command());
    assert.deepEqual(groups().sort(), others, name);
    newGroup(name);
    await visitor.fill(/to confirm/, shown);
    await visitor.press("Delete group");
    assert.deepEqual(groups().sort(), others, name);
  }
});

scenario("subjects and schemas are shown, and deleted by command", async (visitor) => {
  await visitor.signIn();
  for (const { name, shown } of NAMES.slice(0, 4)) {
    await register(name, [], `${MARKUP}\u202e`);
    await visitor.open("/ui/schemas");
    await visitor.follow(shown);
    assert.match(await visitor.text("pre"), /<script>alert\(2\)<\/script>\\u\{202e\}/);
    await hasNoInjection(visitor);
    await visitor.follow("Delete subject");
    shell(await visitor.command());
    assert.deepEqual(await registry("GET", "/subjects"), [], name);
  }
});

scenario("users, ACLs, roles and what is in a URL are shown as text", async (visitor) => {
  visitor.allow(400, 404);
  ottla("user", "create", MARKUP, "--password-file", "-", { input: "secret" });
  ottla("role", "grant", MARKUP, MARKUP);
  ottla("acl", "create", "--allow", MARKUP, "--operation", "describe", "--cluster", "--group", `${MARKUP}\n\u202e`);
  await visitor.signIn(MARKUP);
  const text = encodeURIComponent(MARKUP);
  for (const path of ["users", "acls", "roles", `acls?principal=${text}`, `topics/${text}`, `actions/create-topic?review=on&name=a&partitions=${text}`]) {
    await visitor.open(`/ui/${path}`);
    assert.ok((await visitor.text()).includes(MARKUP), path);
    await hasNoInjection(visitor);
  }
  await visitor.open(`/ui/topics?q=${text}&sort=${text}&done=${text}`);
  assert.equal(await visitor.field("Filter topics").inputValue(), MARKUP);
  await hasNoInjection(visitor);
  await visitor.signIn();
  await visitor.open("/ui/acls?q=%E2%80%AE");
  await visitor.follow("Remove");
  await visitor.press("Remove ACL");
  assert.equal(jsonLines(ottla("acl", "list", "--principal", MARKUP, "--json")).length, 2);
});

scenario("a name that no link can hold is listed, cut", async (visitor) => {
  visitor.allow(414);
  newGroup("x".repeat(30_000));
  await visitor.open("/ui/groups?q=xxx");
  assert.ok((await visitor.page.content()).length < 10_000);
  await visitor.follow(`${"x".repeat(256)}…`);
  assert.match(await visitor.text("[role=alert]"), /too long for a link/);
});

run(() => ottla("topic", "create", "orders"));
