// Single sign-on. The script is the identity provider, which is another site than the console, and it can be told to misbehave.

const crypto = require("node:crypto");
const http = require("node:http");
const { assert, ottla, run, scenario, urls } = require("./lab.js");

const settings = ottla("config", "describe", "broker", "1", "--all");
const issuer = /sasl\.oauthbearer\.expected\.issuer\W+(http\S+)/.exec(settings)[1];
const consoleUrl = urls[0].replace("127.0.0.1", "localhost");
const callback = `${consoleUrl}/ui/oidc/callback`;
const keys = crypto.generateKeyPairSync("rsa", { modulusLength: 2048 });
const requests = new Map();
// What the provider changes in its response, in the ID token and in the access token.
let changes = {};

function token(claims) {
  const now = Math.floor(Date.now() / 1000);
  const parts = [{ alg: "RS256", kid: "1" }, { iss: issuer, sub: "ann", iat: now, exp: now + 300, ...claims }];
  const signed = parts.map((it) => Buffer.from(JSON.stringify(it)).toString("base64url")).join(".");
  return `${signed}.${crypto.sign("sha256", Buffer.from(signed), keys.privateKey).toString("base64url")}`;
}

async function tokens(request) {
  const form = new URLSearchParams(Buffer.concat(await request.toArray()).toString());
  const asked = requests.get(form.get("code"));
  requests.delete(form.get("code"));
  const challenge = crypto.createHash("sha256").update(form.get("code_verifier")).digest("base64url");
  const isClient = request.headers.authorization === `Basic ${btoa("console:a+secret%2B")}`;
  if (!isClient || asked?.get("code_challenge") !== challenge || form.get("redirect_uri") !== callback) return undefined;
  return {
    token_type: "Bearer",
    id_token: token({ aud: "console", nonce: asked.get("nonce"), ...changes.id }),
    access_token: token({ aud: "kafka", groups: ["team"], ...changes.access }),
  };
}

const provider = http.createServer(async (request, response) => {
  const { pathname, searchParams: query } = new URL(request.url, issuer);
  const json = (value, status = 200) => response.writeHead(status).end(JSON.stringify(value));
  const page = (link) => response.setHeader("content-type", "text/html").end(`<main><a href="${link}">Go on</a></main>`);
  if (pathname === "/keys") return json({ keys: [{ ...keys.publicKey.export({ format: "jwk" }), kid: "1" }] });
  if (pathname === "/logout") return page(query.get("post_logout_redirect_uri"));
  if (pathname === "/token") return tokens(request).then((it) => (it ? json(it) : json({ error: "invalid_grant" }, 400)));
  if (pathname === "/authorize") {
    const code = crypto.randomUUID();
    requests.set(code, query);
    return page(`${query.get("redirect_uri")}?${new URLSearchParams({ code, state: query.get("state"), ...changes.response })}`);
  }
  const endpoints = { authorization_endpoint: `${issuer}/authorize?realm=1`, token_endpoint: `${issuer}/token` };
  return json({ issuer, ...endpoints, end_session_endpoint: `${issuer}/logout` });
});

// Returns the link back to the console, without following it.
async function begin(visitor, wanted = {}, target = "/ui/topics") {
  changes = wanted;
  visitor.visitsOtherSites = true;
  await visitor.open(target);
  await visitor.follow("Sign in with single sign-on");
  return visitor.link("Go on").getAttribute("href");
}

async function signIn(visitor, wanted, target, expected = "/ui/topics") {
  await begin(visitor, wanted, target);
  await visitor.link("Go on").click();
  await visitor.page.waitForURL(consoleUrl + expected);
}

async function expectFailure(visitor, pattern) {
  assert.match(await visitor.text(), pattern);
  await visitor.open("/ui/topics", consoleUrl);
  assert.equal(await visitor.text("h1"), "Sign in");
}

scenario("a user gets the permissions of the token's groups, and signs out of both", async (visitor) => {
  await signIn(visitor);
  assert.equal(await visitor.text(".who"), "ann");
  assert.deepEqual(await visitor.page.locator("tbody a.name").allTextContents(), ["orders"]);
  await visitor.page.getByRole("button", { name: "Sign out" }).click();
  await visitor.page.waitForURL(`${issuer}/logout?*`);
  await visitor.follow("Go on");
  await expectFailure(visitor, /Sign in with single sign-on/);
});

scenario("a user with hundreds of groups keeps those that matter", async (visitor) => {
  const groups = [...Array.from({ length: 200 }, () => crypto.randomUUID()), "team"];
  await signIn(visitor, { access: { groups } });
  assert.match(await visitor.text(), /orders/);
  ottla("acl", "create", "--allow", "User:bob", "--operation", "describe", "--topic", "orders");
  await visitor.open("/ui/topics", consoleUrl);
  assert.match(await visitor.text(), /orders/);
  ottla("acl", "create", "--deny", `Group:${groups[0]}`, "--operation", "describe", "--topic", "orders");
  await visitor.open("/ui/topics", consoleUrl);
  assert.equal(await visitor.text("h1"), "Sign in");
  await signIn(visitor, { access: { groups } });
  assert.deepEqual(await visitor.page.locator("tbody a.name").allTextContents(), []);
});

scenario("the ID token names the user if the access token is for others, whose groups do not count", async (visitor) => {
  await signIn(visitor, { id: { sub: "bea", groups: [] }, access: { aud: "other" } });
  assert.equal(await visitor.text(".who"), "bea");
  assert.doesNotMatch(await visitor.text(), /orders/);
});

scenario("the headers of a sign-in fit the default buffer of nginx", async (visitor) => {
  for (const count of [0, 12, 16, 25, 45, 60]) {
    const groups = Array.from({ length: count }, () => crypto.randomUUID());
    const link = await begin(visitor, { id: { groups }, access: { groups } });
    const headers = await (await visitor.page.request.get(link)).headersArray();
    assert.ok(headers.some((it) => it.name.toLowerCase() === "refresh"));
    assert.ok(headers.map((it) => `${it.name}: ${it.value}\r\n`).join("").length < 4000, `${count} groups`);
    await visitor.page.context().clearCookies();
  }
});

scenario("a link cannot lead to another site afterwards", async (visitor) => {
  await signIn(visitor, {}, "/ui/sign-in?next=//other.example/ui/", "/ui/");
});

scenario("a wrong state, nonce, issuer or audience fails", async (visitor) => {
  for (const [wanted, pattern] of [
    [{ response: { state: "other" } }, /begun in another browser/],
    [{ response: { iss: "http://other.example" } }, /does not come from the issuer/],
    [{ response: { error: "access_denied", error_description: "<b>No" } }, /access_denied <b>No/],
    [{ response: { code: "other" } }, /invalid_grant/],
    [{ id: { nonce: "other" } }, /nonce of another sign-in/],
    [{ id: { iss: "http://other.example" } }, /does not come from the issuer/],
    [{ id: { aud: "other" } }, /ID token is not for/],
    [{ access: { _claim_names: { groups: "src1" } } }, /does not list the user's groups/],
    [{ access: { sub: "admin" } }, /who has a password/],
    [{ access: { aud: "other" } }, /ID token lacks the user's groups.*expected.audience/],
    [{ access: { aud: "other" }, id: { sub: "ANONYMOUS", groups: [] } }, /stands for anonymous clients/],
  ]) {
    await begin(visitor, wanted);
    await visitor.follow("Go on");
    await expectFailure(visitor, pattern);
  }
});

scenario("a code works neither in another browser, nor with another sign-in", async (visitor) => {
  const stolen = new URL(await begin(visitor));
  await visitor.page.context().clearCookies();
  await visitor.page.goto(stolen.href);
  await expectFailure(visitor, /begun in another browser/);
  stolen.searchParams.set("state", new URL(await begin(visitor)).searchParams.get("state"));
  await visitor.page.goto(stolen.href);
  await expectFailure(visitor, /invalid_grant/);
});

run(async () => {
  ottla("topic", "create", "orders", "payroll");
  ottla("acl", "create", "--allow", "Group:team", "--operation", "describe", "--topic", "orders");
  await new Promise((resume) => provider.unref().listen(new URL(issuer).port, "127.0.0.1", resume));
});
