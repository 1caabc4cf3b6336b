// A broker as it starts without any setting.

const { assert, ottla, run, scenario } = require("./lab.js");

scenario("its pages are empty, and the command on them makes a user who can act", async (visitor) => {
  for (const path of ["topics", "groups", "schemas", "acls", "roles"]) {
    assert.equal(await visitor.open(`/ui/${path}`), 200);
    assert.match(await visitor.text(), /No \w+ to show/);
  }
  for (const path of ["users", "actions/create-topic?name=orders&review=on", "sign-in"]) {
    await visitor.open(`/ui/${path}`);
    assert.match(await visitor.text(), /no users yet[^]*ottla user create admin/);
  }
  await visitor.look("no-users");
  const password = ottla(...(await visitor.command()).split(" ").slice(1)).trim();
  await visitor.page.reload();
  await visitor.enterPassword("admin", password);
  await visitor.open("/ui/actions/create-topic?name=orders&review=on");
  await visitor.press("Create topic");
  assert.equal(await visitor.text("h1"), "orders");
});

run();
