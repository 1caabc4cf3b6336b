// The topic "old" has 1,050 records, most of them only in the object store. OTTLA_EXTRA is the process of its leader.

const { assert, eventually, jsonLines, ottla, run, scenario, urls } = require("./lab.js");

const places = async (visitor) => (await visitor.page.locator(".stream .record summary").allInnerTexts()).map((it) => /^0:\d+$/m.exec(it)[0]);
const ALL = Array.from({ length: 1050 }, (_, at) => at);

scenario("a search, an export and following are complete, or say that they are not", async (visitor) => {
  visitor.allow(503, 504);
  const searching = await visitor.page.context().newPage();
  // Returns whether both have succeeded.
  async function findAndExport() {
    const [response] = await Promise.all([fetch(`${urls[0]}/ui/topics/old/export?format=json`), searching.goto(`${urls[0]}/ui/topics/old/messages?q=437.`)]);
    if (response.ok) assert.deepEqual(jsonLines(await response.text()).map((it) => it.offset).slice(0, 1050), ALL);
    const [found, problems] = await Promise.all([".stream .record", "[role=alert]"].map((it) => searching.locator(it).count()));
    assert.ok(found === 1 || problems > 0, await searching.innerText("main"));
    return response.ok && found === 1;
  }
  while (!(await findAndExport()));

  await visitor.open("/ui/topics/old/messages?q=new");
  await visitor.page.getByRole("button", { name: "Follow live" }).click();
  ottla("produce", "old", { input: "new\n".repeat(3) });
  await eventually(async () => assert.equal((await places(visitor)).length, 3));
  const interrupted = findAndExport();
  process.kill(Number(process.env.OTTLA_EXTRA), "SIGKILL");
  await interrupted;
  while (!(await findAndExport()));
  ottla("produce", "old", { input: "new\n".repeat(3) });
  const expected = [1055, 1054, 1053, 1052, 1051, 1050].map((it) => `0:${it}`);
  await eventually(async () => assert.deepEqual(await places(visitor), expected));
});

run();
