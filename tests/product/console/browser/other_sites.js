// Pages of another site, in the browser of somebody who has signed in. The script serves that site itself.

const http = require("node:http");
const { assert, ottla, run, scenario, urls } = require("./lab.js");

const site = http.createServer((_, response) => response.setHeader("content-type", "text/html").end("<p>Another site")).unref();

// Another port of the same host is the harder case: browsers send it the cookie, whatever SameSite says.
for (const host of ["127.0.0.1", "other.example"]) {
  scenario(`a page of ${host} neither reads, frames nor writes`, async (visitor) => {
    const { page } = visitor;
    await visitor.signIn();
    visitor.visitsOtherSites = true;
    await page.goto(`http://${host}:${site.address().port}/`);
    const read = await page.evaluate((url) => fetch(url, { credentials: "include" }).then((it) => it.text(), () => "refused"), `${urls[0]}/ui/topics`);
    assert.equal(read, "refused");
    await page.evaluate(
      (src) => new Promise((onload) => document.body.append(Object.assign(document.createElement("iframe"), { src, onload }))),
      `${urls[0]}/ui/topics`,
    );
    assert.notEqual(page.frames()[1].url(), `${urls[0]}/ui/topics`);
    for (const path of ["actions/delete-topic/orders", "sign-out", "sign-in"]) {
      await page.goto(`http://${host}:${site.address().port}/`);
      await page.setContent(`<form method=post action="${urls[0]}/ui/${path}"><input name=confirmation value=orders><button>Win</button></form>`);
      await visitor.press("Win");
      assert.match(await visitor.text("body"), /Cross-origin requests are not allowed/);
    }
    assert.equal(ottla("topic", "list"), "orders\n");
  });
}

scenario("a name that another site points at the broker shows nothing", async (visitor) => {
  visitor.visitsOtherSites = true;
  assert.equal(await visitor.open("/ui/topics", urls[0].replace("127.0.0.1", "other.example")), 421);
  assert.match(await visitor.text("body"), /ottla\.http\.hosts/);
});

scenario("script that got into a page would not run", async (visitor) => {
  await visitor.open("/ui/topics");
  visitor.visitsOtherSites = true;
  const violated = await visitor.page.evaluate(
    () =>
      new Promise((resolve) => {
        document.addEventListener("securitypolicyviolation", (event) => resolve(event.effectiveDirective));
        document.body.append(Object.assign(document.createElement("script"), { textContent: "alert(1)" }));
      }),
  );
  assert.equal(violated, "script-src-elem");
});

run(async () => {
  ottla("topic", "create", "orders");
  await new Promise((resume) => site.listen(0, "127.0.0.1", resume));
});
