// What the scripts of this folder share. A script lists its scenarios and then calls `run`:
//
//   scenario("a sentence", async (visitor) => { await visitor.signIn(); await visitor.open("/ui/topics"); … });
//   run();
//
// Each scenario has a browser profile of its own. It fails on any error in the browser's log, dialog, violation of the
// policy, request to another origin, or error status that it has not announced with `visitor.allow`.
// Arguments: the program, the address of a broker, and the URL of each broker's HTTP port.

const assert = require("node:assert/strict");
const { execFileSync } = require("node:child_process");
const path = require("node:path");
const { chromium } = require("playwright-core");

const [program, bootstrap, ...urls] = process.argv.slice(2);
const PATIENCE_MS = 60_000;
const POLL_MS = 100;
const TABS_MAX = 150;
const PHONE = { width: 390, height: 844 };
const DESK = { width: 1280, height: 800 };
const scenarios = [];

const scenario = (name, body) => scenarios.push({ name, body });

// Runs the program; a last argument that is an object has its input.
function ottla(...words) {
  const { input = "" } = typeof words.at(-1) === "object" ? words.pop() : {};
  const env = { ...process.env, OTTLA_BOOTSTRAP_SERVERS: bootstrap };
  return execFileSync(program, words, { env, input, encoding: "utf8", stdio: "pipe" });
}

const jsonLines = (text) => text.split("\n").filter(Boolean).map((line) => JSON.parse(line));

// Runs a line as somebody who has pasted it.
function shell(line, input = "") {
  const env = { ...process.env, PATH: `${path.dirname(program)}:${process.env.PATH}`, no_proxy: "*" };
  return execFileSync("bash", ["-c", line], { env, input, encoding: "utf8", stdio: "pipe" });
}

async function registry(method, target, body) {
  const response = await fetch(urls[0] + target, { method, body: body && JSON.stringify(body) });
  return response.json();
}

async function register(subject, fields = [], doc = undefined) {
  const schema = { type: "record", name: "Order", doc, fields: fields.map((name) => ({ name, type: "string", default: "" })) };
  const answer = await registry("POST", `/subjects/${encodeURIComponent(`:.:${subject}`)}/versions`, { schema: JSON.stringify(schema) });
  assert.ok(answer.id, answer.message);
}

// Repeats a check until it does not throw.
async function eventually(check) {
  for (const deadline = Date.now() + PATIENCE_MS; ; ) {
    try {
      return await check();
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await new Promise((resume) => setTimeout(resume, POLL_MS));
    }
  }
}

class Visitor {
  constructor(page) {
    Object.assign(this, { page, problems: [], allowed: new Set(), usesKeyboard: false, visitsOtherSites: false });
    page.setDefaultTimeout(PATIENCE_MS);
    page.on("pageerror", (error) => this.problems.push(`script: ${error}`));
    page.on("dialog", (dialog) => (this.problems.push(`dialog: ${dialog.message()}`), dialog.dismiss()));
    page.on("console", (message) => {
      const status = Number(/responded with a status of (\d+)/.exec(message.text())?.[1]);
      const isExpected = this.allowed.has(status) || this.visitsOtherSites;
      if (message.type() === "error" && !isExpected) this.problems.push(`${message.location().url}: ${message.text()}`);
    });
    page.on("request", (request) => {
      if (!urls.includes(new URL(request.url()).origin) && !this.visitsOtherSites) this.problems.push(`request: ${request.url()}`);
    });
  }

  allow(...statuses) {
    statuses.forEach((status) => this.allowed.add(status));
  }

  async open(target, url = urls[0]) {
    return (await this.page.goto(url + target)).status();
  }

  // Gets the cookie without loading a page.
  async signIn(user = "admin", password = "secret") {
    const send = () => this.page.request.post(`${urls[0]}/ui/sign-in`, { form: { user, password }, maxRedirects: 0 });
    await eventually(async () => assert.equal((await send()).status(), 303));
  }

  // On the page that asks for it.
  async enterPassword(user, password = "secret") {
    await this.fill("User", user);
    await this.fill("Password", password);
    await this.press("Sign in");
  }

  link(name, within = this.page) {
    return within.getByRole("link", { name, exact: true }).or(within.locator(".menu").getByText(name, { exact: true }));
  }

  // Follows a link, given by its name or as a locator, and waits for the next page.
  async follow(link) {
    const loaded = this.page.waitForEvent("load");
    await Promise.all([loaded, this.activate(typeof link === "string" ? this.link(link, this.page.locator("main")) : link)]);
  }

  press(name) {
    return this.follow(this.page.getByRole("button", { name, exact: true }));
  }

  goTo(section) {
    return this.follow(this.link(section, this.page.getByRole("navigation", { name: "Sections" })));
  }

  async activate(target, key = "Enter") {
    if (await target.evaluate((it) => it.matches(".menu:not([open]) a"))) await this.activate(this.page.locator(".menu summary"));
    if (!this.usesKeyboard) return target.click();
    await this.tabTo(target);
    await this.page.keyboard.press(key);
  }

  field(label) {
    return this.page.getByLabel(label, { exact: typeof label === "string" });
  }

  async fill(label, text) {
    if (!this.usesKeyboard) return this.field(label).fill(text);
    await this.tabTo(this.field(label));
    await this.page.keyboard.press("ControlOrMeta+A");
    await this.page.keyboard.insertText(text);
  }

  async choose(label, option) {
    if (!this.usesKeyboard) return this.field(label).selectOption({ label: option });
    await this.tabTo(this.field(label));
    const steps = (await this.field(label).locator("option").allTextContents()).indexOf(option);
    for (const key of ["Home", ...Array(steps).fill("ArrowDown")]) await this.page.keyboard.press(key);
  }

  // With the Tab key, and the link that skips the navigation. The focus has to be visible there.
  async tabTo(target) {
    if (await target.evaluate((it) => document.activeElement === document.body && it.closest(".skip ~ main") !== null)) {
      await this.page.keyboard.press("Tab");
      // Unless a field has taken the focus meanwhile.
      if (await this.page.evaluate(() => document.activeElement.matches(".skip"))) await this.page.keyboard.press("Enter");
    }
    for (let tabs = 0; tabs < TABS_MAX; tabs++) {
      const outline = await target.evaluateAll((all) => all.filter((it) => it === document.activeElement).map((it) => getComputedStyle(it).outlineStyle));
      if (outline.length > 0) return assert.notEqual(outline[0], "none");
      await this.page.keyboard.press("Tab");
    }
    assert.fail(`the Tab key does not lead to ${target}`);
  }

  text(selector = "main") {
    return this.page.locator(selector).innerText();
  }

  // The texts of the cells of each row.
  rows() {
    return this.page.evaluate(() =>
      [...document.querySelectorAll("tbody tr")].map((row) => [...row.cells].map((cell) => cell.innerText.replace(/\s+/g, " ").trim())),
    );
  }

  async names() {
    return (await this.rows()).map((cells) => cells[0]);
  }

  facts() {
    return this.page.evaluate(() =>
      Object.fromEntries([...document.querySelectorAll(".facts > div")].map((it) => [...it.children].map((part) => part.innerText))),
    );
  }

  // The command that an action shows.
  command() {
    return this.page.locator(".command code").first().textContent();
  }

  // The first page gives the verdict of `ottla cluster health`, for the same reasons.
  async agreesOnHealth(expected) {
    await this.open("/ui/");
    await this.sees(async () => {
      const { verdict, findings } = JSON.parse(shell(`ottla cluster health --json -b ${bootstrap} || true`));
      const shown = await this.page.locator(".notice:is(.bad, .warning)").evaluateAll((all) => all.map((it) => it.dataset.check));
      assert.deepEqual([verdict, (await this.text(".title .badge")).toLowerCase()], [expected, expected]);
      assert.deepEqual(shown.sort(), findings.filter((it) => it.severity !== "note").map((it) => it.check).sort());
    });
  }

  // Loads the page again until the check holds: figures that leaders do not give in time are left out.
  async sees(check) {
    let isFirst = true;
    await eventually(async () => {
      if (!isFirst) await this.page.reload();
      isFirst = false;
      await check();
    });
  }

  // Checks that the page fits a phone. With OTTLA_SCREENSHOTS, it keeps pictures of it.
  async look(name) {
    const folder = process.env.OTTLA_SCREENSHOTS;
    const keep = (kind) => folder && this.page.screenshot({ path: path.join(folder, `${name}-${kind}.png`) });
    for (const colorScheme of folder ? ["dark", "light"] : []) {
      await this.page.emulateMedia({ colorScheme });
      await keep(colorScheme);
    }
    await this.page.setViewportSize(PHONE);
    await keep("phone");
    assert.equal(await this.page.evaluate(() => document.documentElement.scrollWidth), PHONE.width, `${name} is too wide`);
    await this.page.setViewportSize(DESK);
  }
}

async function play(browser, body) {
  const context = await browser.newContext({ viewport: DESK, timezoneId: "Asia/Tokyo", ignoreHTTPSErrors: true });
  const visitor = new Visitor(await context.newPage());
  try {
    await body(visitor);
    assert.deepEqual(visitor.problems, []);
  } catch (error) {
    const text = await visitor.page.evaluate(() => document.body.innerText.slice(0, 1500)).catch(String);
    throw new Error(`${error.stack}\nat ${visitor.page.url()} ${visitor.problems}\n${text}`);
  } finally {
    await context.close();
  }
}

// `prepare` fills the cluster.
async function run(prepare = () => {}) {
  await eventually(async () => assert.ok((await fetch(`${urls[0]}/readyz`)).ok));
  await prepare();
  // A page costs it less than half of what it costs Chromium with its windows.
  const executablePath = shell("command -v chromium-headless-shell").trim();
  // The browser finds no other machine, and other.example is this one. `behind_proxy.sh` has a broker at 192.0.2.1.
  const hosts = "MAP other.example 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE localhost, EXCLUDE 192.0.2.1";
  const browser = await chromium.launch({ executablePath, args: [`--host-resolver-rules=${hosts}`, "--no-proxy-server"] });
  for (const { name, body } of scenarios.filter((it) => it.name.includes(process.env.OTTLA_SCENARIO ?? ""))) {
    await play(browser, body).then(
      () => console.log(`ok: ${name}`),
      (error) => (console.log(`FAILED: ${name}\n${error.message}\n`), (process.exitCode = 1)),
    );
  }
  await browser.close();
}

module.exports = { assert, eventually, jsonLines, ottla, register, registry, run, scenario, shell, urls };
