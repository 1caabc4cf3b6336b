// One issuer with the documented habits of the provider in OTTLA_EXTRA. `areas.rs` has the settings that the manual gives for it.

const crypto = require("node:crypto");
const http = require("node:http");
const { assert, ottla, run, scenario, urls } = require("./lab.js");

const [name, issuer] = process.env.OTTLA_EXTRA.split(" ");
const consoleUrl = urls[0].replace("127.0.0.1", "localhost");
const [keys, otherKeys] = [0, 1].map(() => crypto.generateKeyPairSync("rsa", { modulusLength: 2048 }));
const EMAIL = "ann@example.com";
let [asked, idToken, hasSession, isVerified] = [undefined, undefined, false, true];

function token(claims, key = keys) {
  const now = Math.floor(Date.now() / 1000);
  const parts = [{ alg: "RS256", kid: "1" }, { iss: issuer, sub: "00u1", iat: now, exp: now + 300, ...claims }];
  const signed = parts.map((it) => Buffer.from(JSON.stringify(it)).toString("base64url")).join(".");
  return `${signed}.${crypto.sign("sha256", Buffer.from(signed), key.privateKey).toString("base64url")}`;
}

const ifScope = (scope, claims) => (asked.get("scope").split(" ").includes(scope) ? claims : {});
const email = () => ifScope("email", { email: EMAIL, email_verified: isVerified });
const habits = {
  // Without a scope of an API, the access token is for Microsoft Graph, and nobody else can verify it.
  entra: { user: "object-1", id: () => ({ oid: "object-1", groups: ["team"] }), access: () => token({ aud: "graph" }, otherKeys), methods: ["client_secret_post"] },
  // The two tokens have different subjects, and signing out needs the ID token.
  okta: { user: EMAIL, id: () => ifScope("groups", { groups: ["team"] }), access: () => token({ aud: "api://default", sub: EMAIL }), needsHint: true },
  // The access token is opaque unless the request has an audience.
  auth0: { user: "00u1", id: () => ({}), access: () => (asked.has("audience") ? token({ aud: [asked.get("audience"), `${issuer}userinfo`], "https://example.com/groups": ["team"] }) : "a..b.c.d") },
  google: { user: EMAIL, id: () => ({ azp: "console", ...email() }), access: () => (isVerified ? "ya29.opaque" : token({ aud: "kafka", email: EMAIL })), methods: ["client_secret_post"], lacksLogout: true },
}[name];

const provider = http.createServer(async (request, response) => {
  const { origin, pathname, searchParams: query } = new URL(request.url, issuer);
  const json = (value, status = 200) => response.writeHead(status).end(JSON.stringify(value));
  const go = (link) => response.writeHead(302, { location: link }).end();
  if (pathname === "/keys") return json({ keys: [{ ...keys.publicKey.export({ format: "jwk" }), kid: "1" }] });
  if (pathname === "/authorize") {
    [asked, hasSession] = [query, true];
    return go(`${query.get("redirect_uri")}?${new URLSearchParams({ code: "c", state: query.get("state") })}`);
  }
  if (pathname === "/token") {
    const form = new URLSearchParams(Buffer.concat(await request.toArray()).toString());
    if (habits.methods ? form.get("client_secret") !== "s" : request.headers.authorization !== `Basic ${btoa("console:s")}`) return json({ error: "invalid_client" }, 401);
    idToken = token({ aud: "console", nonce: asked.get("nonce"), ...habits.id() });
    return json({ token_type: "Bearer", id_token: idToken, access_token: habits.access() });
  }
  if (pathname === "/logout") {
    if (habits.needsHint && query.get("id_token_hint") !== idToken) return json({ error: "invalid_client" }, 400);
    hasSession = false;
    return go(query.get("post_logout_redirect_uri"));
  }
  const endpoints = { authorization_endpoint: `${origin}/authorize`, token_endpoint: `${origin}/token`, end_session_endpoint: habits.lacksLogout ? undefined : `${origin}/logout` };
  return json({ issuer, ...endpoints, token_endpoint_auth_methods_supported: habits.methods });
});

async function signIn(visitor) {
  visitor.visitsOtherSites = true;
  await visitor.open("/ui/topics", consoleUrl);
  await visitor.link("Sign in with single sign-on").click();
}

scenario(`a user signs in and out with ${name}`, async (visitor) => {
  await signIn(visitor);
  await visitor.page.waitForURL(`${consoleUrl}/ui/topics`);
  assert.equal(await visitor.text(".who"), habits.user);
  assert.deepEqual(await visitor.page.locator("tbody a.name").allTextContents(), ["orders"]);
  await visitor.page.getByRole("button", { name: "Sign out" }).click();
  await visitor.page.waitForURL(`${consoleUrl}/ui/sign-in`);
  assert.deepEqual([hasSession, await visitor.page.context().cookies()], [habits.lacksLogout === true, []]);
  if (name !== "google") return;
  isVerified = false;
  await signIn(visitor);
  assert.match(await visitor.text("[role=alert]"), /has not verified the e-mail address/);
});

run(async () => {
  ottla("topic", "create", "orders", "payroll");
  ottla("acl", "create", "--allow", name === "google" ? `User:${EMAIL}` : "Group:team", "--operation", "describe", "--topic", "orders");
  await new Promise((resume) => provider.unref().listen(new URL(issuer).port, "127.0.0.1", resume));
});
