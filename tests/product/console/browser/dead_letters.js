// Dead letters. The groups by-mouse, by-keyboard, by-command and untouched have each given up 120 records.

const { assert, jsonLines, ottla, run, scenario, shell } = require("./lab.js");

const states = (group) => jsonLines(ottla("group", "dead-letters", "list", group, "--all", "--json")).map((it) => it.state);
const records = (topic) => ottla("consume", topic, "--from", "earliest", "--exit-at-end").split("\n").length - 1;
const expected = ["redriven", "redriven", "redriven", "discarded", ...Array(116).fill("open")];

for (const group of ["by-mouse", "by-keyboard"]) {
  scenario(`letters are listed, redriven and discarded ${group.replace("-", " ")}`, async (visitor) => {
    visitor.usesKeyboard = group === "by-keyboard";
    const look = (name) => visitor.usesKeyboard || visitor.look(name);
    const commands = [];
    await visitor.signIn();
    await visitor.open("/ui/");
    await visitor.goTo("Dead letters");
    await visitor.follow(group);
    assert.deepEqual(await visitor.facts(), { "Dead letters": "120", rejected: "120" });
    assert.equal(await visitor.page.locator(".record").count(), 100);

    await visitor.press("Redrive…");
    await visitor.fill("Limit", "3");
    await visitor.fill("Records per second", "100");
    await visitor.press("Update preview");
    assert.match(await visitor.text(), new RegExp(`3 records to redrive[^]*3 to ${group}`));
    assert.equal(records(group), 120);
    commands.push(await visitor.command());
    await look("redrive");
    await visitor.press("Redrive");
    assert.match(await visitor.text(".good"), /3 records redriven, 0 skipped/);

    await visitor.follow("Back to dead letters");
    await visitor.activate(visitor.page.locator(".record summary").first());
    assert.match(await visitor.text(".record[open] dl"), new RegExp(`0:3[^]*${group}-0@3[^]*Value`));
    await look("dead-letters");
    await visitor.follow(visitor.link("Discard record…").first());
    commands.push(await visitor.command());
    await visitor.fill("Type the name of the group to confirm", group);
    await visitor.press("Discard");
    assert.deepEqual([states(group), records(group)], [expected, 123]);
    if (visitor.usesKeyboard) return;

    for (const command of commands) shell(command.replace(group, "by-command"));
    assert.deepEqual([states("by-command"), records("by-command")], [expected, 123]);
    await visitor.follow("Back to dead letters");
    await visitor.follow("Next");
    assert.equal(await visitor.page.locator(".record").count(), 16);
    await visitor.choose("Cause", "expired");
    await visitor.press("Filter");
    assert.match(await visitor.text(), /No matching dead letters in dlq\.by-mouse/);
  });
}

// Returns a function that adds a letter of the group.
function failing(group) {
  const headers = (offset) => Object.entries({ group, topic: "untouched", partition: 0, offset }).map(([name, it]) => `--header=__dlq.errors.${name}=${it}`);
  ottla("topic", "create", `dlq.${group}`, "--config", "errors.deadletterqueue.group.enable=true");
  ottla("config", "alter", "group", group, "--set", `errors.deadletterqueue.topic.name=dlq.${group}`);
  return (offset) => ottla("produce", `dlq.${group}`, ...headers(offset), "--value", "x");
}

async function discardOf(visitor, group) {
  await visitor.fill("Type the name of the group to confirm", group);
  await visitor.press("Discard");
}

scenario("a letter that arrives after the preview is not discarded", async (visitor) => {
  const fail = failing("arriving");
  fail(0);
  await visitor.signIn();
  await visitor.open("/ui/dead-letters/arriving/discard");
  fail(1);
  await discardOf(visitor, "arriving");
  assert.deepEqual(states("arriving"), ["discarded", "open"]);
});

scenario("a limit that is typed after the preview is not ignored", async (visitor) => {
  [0, 1].forEach(failing("typed"));
  await visitor.signIn();
  await visitor.open("/ui/dead-letters/typed/discard");
  await visitor.fill("Limit", "1");
  await discardOf(visitor, "typed");
  assert.deepEqual(states("typed"), ["open", "open"]);
  assert.match(await visitor.text(), /preview was out of date[^]*1 dead letter to discard/);
});

scenario("a button changes only the letters that its preview has shown", async (visitor) => {
  const discard = () => discardOf(visitor, "late");
  [0, 1, 2, 3].forEach(failing("late"));
  await visitor.signIn();
  await visitor.open("/ui/dead-letters/late/discard?limit=2");
  ottla("group", "dead-letters", "discard", "late", "--limit", "1", "--execute");
  await discard();
  assert.match(await visitor.text(), /preview was out of date[^]*2 dead letters to discard/);
  await visitor.open("/ui/dead-letters/late/discard");
  await discard();
  assert.deepEqual(states("late"), Array(4).fill("discarded"));
  await visitor.page.reload();
  assert.match(await visitor.text(), /already been used/);
  await visitor.open("/ui/dead-letters?q=late");
  await visitor.sees(async () => assert.deepEqual(await visitor.rows(), [["late", "0", "dlq.late"]]));
  await visitor.open("/ui/");
  await visitor.sees(async () => assert.match(await visitor.text(".panels"), /untouched\s+120/));
});

// Sends the form as if its button were there.
const post = (visitor, step, form = {}) =>
  visitor.page.evaluate(
    async ([url, form]) => (await fetch(url, { method: "POST", body: new URLSearchParams(form) })).text(),
    [`/ui/dead-letters/untouched/${step}`, form],
  );

scenario("letters stay as they are without the right, a sign-in or the group's name", async (visitor) => {
  visitor.allow(400, 403, 404);
  await visitor.open("/ui/dead-letters/untouched");
  assert.doesNotMatch(await visitor.text(), /Redrive|Discard/);
  assert.match(await post(visitor, "redrive"), /must sign in/);
  await visitor.signIn("ann");
  await visitor.goTo("Dead letters");
  assert.deepEqual(await visitor.names(), ["untouched"]);
  assert.equal(await visitor.open("/ui/dead-letters/by-mouse"), 404);
  await visitor.open("/ui/dead-letters/untouched");
  assert.equal((await visitor.facts())["Dead letters"], "120");
  assert.match(await post(visitor, "redrive"), /AUTHORIZATION_FAILED/);
  assert.match(await post(visitor, "discard", { confirm: "untouched" }), /AUTHORIZATION_FAILED/);
  await visitor.page.context().clearCookies();
  await visitor.signIn();
  assert.match(await post(visitor, "discard", { confirm: "other" }), /nothing was discarded/);
  assert.match(await post(visitor, "redrive", { rate: "0" }), /The rate must be/);
  assert.deepEqual([states("untouched"), records("untouched")], [Array(120).fill("open"), 120]);
});

scenario("a hostile letter stays text", async (visitor) => {
  const hostile = "<img src=x onerror=alert(1)>";
  ottla("topic", "create", "dlq.hostile", "--config", "errors.deadletterqueue.group.enable=true");
  ottla("config", "alter", "group", hostile, "--set", "errors.deadletterqueue.topic.name=dlq.hostile");
  const headers = Object.entries({ group: hostile, topic: hostile, partition: 0, offset: 0, message: hostile }).map(([name, it]) => `--header=__dlq.errors.${name}=${it}`);
  ottla("produce", "dlq.hostile", ...headers, `--header=ottla-cause=${hostile}`, { input: hostile });
  await visitor.signIn();
  await visitor.open("/ui/");
  await visitor.goTo("Dead letters");
  await visitor.follow(hostile);
  assert.ok((await visitor.text(".record summary")).includes(`${hostile}: ${hostile}`));
  assert.equal(await visitor.page.locator("main img").count(), 0);
  await visitor.press("Redrive…");
  assert.match(await visitor.text(), /letter 0:0 is skipped[^]*0 records to redrive, 1 to skip/);
});

run(() => {
  ottla("user", "create", "ann", "--password-file", "-", { input: "secret" });
  ottla("acl", "create", "--allow", "User:ann", "--group", "untouched", "--operation", "describe-configs");
  for (const topic of ["dlq.untouched", "dlq.untouched.handled", "untouched"]) ottla("acl", "create", "--allow", "User:ann", "--topic", topic, "--operation", "read");
});
