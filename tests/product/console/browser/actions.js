// Every action three times, on things with different names: by mouse, by keyboard, and by the command that its page
// shows. `outcome` reads the cluster without the console, and has to find the same after each.

const { assert, eventually, jsonLines, ottla, register, registry, run, scenario, shell, urls } = require("./lab.js");

const topic = (name) => jsonLines(ottla("topic", "list", "--json")).find((it) => it.name === name);
const setting = (...resource) => (name) => jsonLines(ottla("config", "describe", ...resource, "--json")).find((it) => it.name === name)?.value;
const acls = (name) => jsonLines(ottla("acl", "list", "--principal", name, "--json")).map((it) => Object.values(it).join(" ").replace(name, "NAME").toLowerCase());
const hasLine = (text, name) => text.split("\n").some((line) => line.split(/\s+/)[0] === name);
const newGroup = (name) => ottla("group", "reset-offsets", name, "--topic", "orders", "--to", "2", "--execute");

const ACTIONS = [
  {
    button: "Create topic",
    start: () => "/ui/topics",
    fill: async (visitor, name) => {
      await visitor.fill("Name", name);
      await visitor.fill("Partitions", "2");
      await visitor.fill("Settings", "cleanup.policy=compact,delete\nretention.ms=-1");
    },
    outcome: (name) => [topic(name).partitions, ...["cleanup.policy", "retention.ms"].map(setting("topic", name))],
    expected: [2, "compact,delete", "-1"],
  },
  {
    button: "Add partitions",
    prepare: (name) => ottla("topic", "create", name),
    start: (name) => `/ui/topics/${name}`,
    fill: (visitor) => visitor.fill("Partitions", "3"),
    outcome: (name) => topic(name).partitions,
    expected: 3,
  },
  {
    button: "Delete topic",
    prepare: (name) => ottla("topic", "create", name),
    start: (name) => `/ui/topics/${name}`,
    asksForName: true,
    outcome: topic,
    expected: undefined,
  },
  {
    button: "Change setting",
    link: () => "Change retention.bytes",
    prepare: (name) => ottla("topic", "create", name),
    start: (name) => `/ui/topics/${name}/settings?q=retention.bytes`,
    fill: (visitor) => visitor.fill("Value", "5000000"),
    outcome: (name) => setting("topic", name)("retention.bytes"),
    expected: "5000000",
  },
  {
    button: "Change setting",
    variant: "of all brokers, to its default",
    link: () => "Change log.retention.bytes",
    prepare: () => ottla("config", "alter", "broker", "--default", "--set", "log.retention.bytes=7000000"),
    start: () => "/ui/brokers/1?q=log.retention.bytes",
    fill: async (visitor) => {
      await visitor.choose("Applies to", "All brokers");
      await visitor.activate(visitor.field("Use the default instead"), "Space");
    },
    outcome: () => setting("broker", "--default")("log.retention.bytes"),
    expected: undefined,
  },
  {
    button: "Reset offsets",
    prepare: newGroup,
    start: (name) => `/ui/groups/${name}`,
    fill: async (visitor) => {
      await visitor.choose("Topic", "orders");
      await visitor.fill("Position", "@2000-01-01");
    },
    asksForName: true,
    outcome: (name) => jsonLines(ottla("group", "lag", name, "--json"))[0].lag,
    expected: 5,
  },
  {
    button: "Delete group",
    prepare: newGroup,
    start: (name) => `/ui/groups/${name}`,
    asksForName: true,
    outcome: (name) => hasLine(ottla("group", "list"), name),
    expected: false,
  },
  {
    button: "Create user",
    start: () => "/ui/users",
    fill: (visitor, name) => visitor.fill("Name", name),
    password: "not in a command",
    outcome: async (name) => (await fetchAs(name, "not in a command")).status,
    expected: 200,
  },
  {
    button: "Change password",
    link: (name) => `Change the password of ${name}`,
    prepare: (name) => ottla("user", "create", name),
    start: (name) => `/ui/users?q=${name}`,
    password: "a new one",
    outcome: async (name) => (await fetchAs(name, "a new one")).status,
    expected: 200,
  },
  {
    button: "Delete user",
    link: (name) => `Delete ${name}`,
    prepare: (name) => ottla("user", "create", name),
    start: (name) => `/ui/users?q=${name}`,
    asksForName: true,
    outcome: (name) => hasLine(ottla("user", "list"), name),
    expected: false,
  },
  {
    button: "Add ACL",
    start: () => "/ui/acls",
    fill: async (visitor, name) => {
      await visitor.fill("Principal", name);
      await visitor.choose("Permission", "deny");
      await visitor.choose("Operation", "describe-configs");
      await visitor.choose("Resource type", "group");
      await visitor.choose("Pattern", "prefixed");
      await visitor.fill("Resource", "team-");
      await visitor.fill("Host", "10.0.0.0/8");
    },
    outcome: (name) => acls(name).map((it) => it.split(" ").sort().join(" ")),
    expected: ["10.0.0.0/8 deny describe_configs group prefixed team- user:name"],
  },
  {
    button: "Remove ACL",
    link: () => "Remove",
    prepare: (name) => {
      ottla("acl", "create", "--allow", name, "--operation", "read", "--topic", "orders");
      ottla("acl", "create", "--allow", name, "--operation", "read", "--topic", "orders", "--host", "10.0.0.1");
    },
    start: (name) => `/ui/acls?principal=User:${name}`,
    row: "anywhere",
    outcome: (name) => acls(name).map((it) => it.includes("10.0.0.1")),
    expected: [true],
  },
  {
    button: "Set compatibility",
    prepare: (name) => register(name),
    start: (name) => `/ui/schemas/${name}`,
    fill: (visitor) => visitor.choose("Level", "FULL"),
    outcome: (name) => registry("GET", `/config/${name}`),
    expected: { compatibilityLevel: "FULL" },
  },
  {
    button: "Delete subject",
    prepare: (name) => register(name),
    start: (name) => `/ui/schemas/${name}`,
    asksForName: true,
    outcome: async (name) => (await registry("GET", "/subjects")).includes(name),
    expected: false,
  },
];

function fetchAs(user, password) {
  return fetch(`${urls[0]}/subjects`, { headers: { authorization: `Basic ${btoa(`${user}:${password}`)}` } });
}

// Returns the URL of the review.
async function byHand(visitor, action, name) {
  await visitor.open(action.start(name));
  const within = action.row ? visitor.page.locator("tr", { hasText: action.row }) : visitor.page;
  await visitor.follow(visitor.link(action.link?.(name) ?? action.button, within));
  if (action.fill) {
    await action.fill(visitor, name);
    if (!visitor.usesKeyboard) await visitor.look(`${name}-form`);
    await visitor.press("Review");
  }
  const review = visitor.page.url().slice(urls[0].length);
  // A token is for the change that was reviewed, and for no other.
  const confirm = async (target, reviewed) => {
    const form = { reviewed, confirmation: name, password: "other" };
    return (await visitor.page.request.post(urls[0] + target, { form, maxRedirects: 0 })).status();
  };
  const token = () => visitor.page.locator("[name=reviewed]").inputValue();
  assert.equal(await confirm(`${review}${review.includes("?") ? "&" : "?"}edited=on`, await token()), 409);
  await visitor.page.reload();
  const used = await token();
  if (action.password) await visitor.fill(/^(New p|P)assword$/, action.password);
  if (action.asksForName) await visitor.fill(/to confirm/, name);
  if (!visitor.usesKeyboard) await visitor.look(name);
  if (visitor.usesKeyboard) await visitor.press(action.button);
  else await Promise.all([visitor.page.waitForEvent("load"), visitor.page.getByRole("button", { name: action.button, exact: true }).dblclick()]);
  assert.match(await visitor.text("[role=status]"), /^The .* (was|were) /);
  assert.ok([400, 404, 409].includes(await confirm(review, used)));
  return review;
}

for (const action of ACTIONS) {
  scenario(`${action.button} ${action.variant ?? ""}`, async (visitor) => {
    await visitor.signIn();
    let review;
    for (const way of ["mouse", "keyboard", "command"]) {
      visitor.usesKeyboard = way === "keyboard";
      const name = `${action.button.toLowerCase().replace(" ", "-")}${action.variant ? "-2" : ""}-by-${way}`;
      await action.prepare?.(name);
      if (way === "command") {
        await visitor.open(review.replace("by-keyboard", "by-command"));
        shell(await visitor.command(), action.password);
      } else {
        review = await byHand(visitor, action, name);
      }
      await eventually(async () => assert.deepEqual(await action.outcome(name), action.expected));
    }
  });
}

scenario("nothing is destroyed without its name", async (visitor) => {
  visitor.allow(400);
  await visitor.signIn();
  await visitor.open("/ui/actions/delete-topic/orders");
  await visitor.fill(/to confirm/, "order");
  await visitor.press("Delete topic");
  assert.match(await visitor.text("[role=alert]"), /does not match/);
  assert.ok(topic("orders"));
});

scenario("the review of a setting shows the old value and warns of a loss", async (visitor) => {
  ottla("topic", "create", "shrinking");
  ottla("produce", "shrinking", "--value", "a");
  await visitor.signIn();
  await visitor.open("/ui/actions/change-setting/shrinking?kind=topic&setting=retention.bytes&value=1&review=on");
  assert.match(await visitor.text("main"), /-1 \(no limit\) -> 1[^]*delete existing records of shrinking/);
});

scenario("a review says when a change would do nothing, or could not be undone", async (visitor) => {
  visitor.allow(400);
  await visitor.signIn();
  await register("twice");
  await register("twice", ["added"]);
  await visitor.open("/ui/register-schema");
  await visitor.fill("Subject", "twice");
  await visitor.fill("Schema", (await registry("GET", "/subjects/twice/versions/1")).schema);
  await visitor.press("Register");
  assert.match(await visitor.text(), /already[^]*version 1|version 1[^]*already/i);
  ottla("config", "alter", "broker", "--default", "--set", "log.retention.bytes=8000000");
  assert.equal(await visitor.open("/ui/actions/change-setting/1?kind=broker&setting=log.retention.bytes&unset=on&review=on"), 400);
  await visitor.open("/ui/actions/remove-acl?principal=User:admin&permission=ALLOW&operation=ALL&type=CLUSTER&pattern=LITERAL&resource=kafka-cluster");
  assert.match(await visitor.text(), /last ACL that allows anyone to manage/);
});

scenario("a mistake leads back to the form, with what was entered", async (visitor) => {
  visitor.allow(400);
  await visitor.signIn();
  for (const [query, problem] of [
    ["create-topic?name=orders", /exists/],
    ["create-topic?name=a+b", /INVALID_TOPIC/],
    ["create-topic?name=a&partitions=-1", /not a valid number of partitions/],
    ["create-topic?name=a&replicas=99999", /not a valid number of replicas/],
    ["create-topic?name=a&settings=retention.ms%3Dlong", /retention\.ms/],
    ["add-partitions/orders?partitions=1", /INVALID_PARTITIONS/],
    ["change-setting/1?kind=broker&setting=ssl.key.password&value=x", /Sensitive settings/],
    ["create-user?name=admin", /already exists/],
    ["change-setting/orders?kind=topic&setting=retention.ms&unset=on", /is not set on/],
    ["add-acl?principal=user:bob&permission=DENY&operation=READ&type=GROUP&pattern=LITERAL&resource=g", /write User:bob/],
    ["add-acl?principal=a&permission=ALLOW&operation=WRITE&type=GROUP&pattern=LITERAL&resource=g", /supports only these operations/],
  ]) {
    assert.equal(await visitor.open(`/ui/actions/${query}&review=on`), 400, query);
    assert.match(await visitor.text("[role=alert]"), problem);
  }
  assert.equal(await visitor.field("Resource").inputValue(), "g");
  await visitor.look("mistake");
});

run(() => {
  ottla("topic", "create", "orders");
  ottla("produce", "orders", { input: "order\n".repeat(5) });
});
