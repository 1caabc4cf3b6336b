// The broker is in another network. The first URL is its own, and the second that of nginx, which ends TLS.

const { readFileSync } = require("node:fs");
const { assert, eventually, jsonLines, ottla, run, scenario, urls } = require("./lab.js");

for (const [at, way] of ["from another network", "through the proxy"].entries()) {
  scenario(`a user signs in, changes, follows and exports ${way}`, async (visitor) => {
    const [url, topic] = [urls[at], `orders-${at}`];
    await visitor.open(`/ui/actions/create-topic?name=${topic}&review=on`, url);
    assert.match(await visitor.command(), /-b 192\.0\.2\.1:9092/);
    await visitor.follow("Sign in");
    await visitor.enterPassword("admin");
    await visitor.press("Create topic");
    assert.ok(visitor.page.url().startsWith(`${url}/ui/topics/${topic}`));
    await visitor.open(`/ui/topics/${topic}/messages`, url);
    await visitor.page.getByRole("button", { name: "Follow live" }).click();
    ottla("produce", topic, { input: "order\n".repeat(150) });
    await eventually(async () => assert.equal(await visitor.page.locator(".stream .record").count(), 150));
    await visitor.page.reload();
    const [download] = await Promise.all([visitor.page.waitForEvent("download"), visitor.link("Export JSON").click()]);
    assert.equal(jsonLines(readFileSync(await download.path(), "utf8")).length, 150);
    await visitor.press("Sign out");
    assert.deepEqual(await visitor.page.context().cookies(), []);
  });
}

run();
