// The installed npm package, with KafkaJS and node:test.
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { setTimeout } from "node:timers/promises";

import { SchemaRegistry } from "@kafkajs/confluent-schema-registry";
import { Kafka, logLevel } from "kafkajs";
import { OttlaError, program, start } from "ottla";

const SHOP = new URL("shop.toml", import.meta.url);

/** @param {import("ottla").Cluster} cluster */
function connect(cluster) {
  return new Kafka({ brokers: cluster.addresses, logLevel: logLevel.NOTHING, retry: { retries: 10 } });
}

/**
 * @param {Kafka} kafka
 * @param {number} count
 */
async function readOrders(kafka, count) {
  const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 100 });
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  /** @type {Buffer[]} */
  const values = [];
  await consumer.run({ eachMessage: async ({ message }) => void values.push(message.value ?? Buffer.of()) });
  while (values.length < count) await setTimeout(10);
  await consumer.disconnect();
  return values;
}

test("a group reads the Avro order of a committed transaction", async (t) => {
  const cluster = await start({ apply: SHOP });
  t.after(cluster.stop);
  const [kafka, registry] = [connect(cluster), new SchemaRegistry({ host: cluster.schemaRegistryUrl })];
  const schemaId = await registry.getLatestSchemaId("orders-value");
  const producer = kafka.producer({ transactionalId: "shop", idempotent: true, maxInFlightRequests: 1 });
  await producer.connect();
  for (const total of [1, 20]) {
    const transaction = await producer.transaction();
    await transaction.send({ topic: "orders", messages: [{ key: "ann", value: await registry.encode(schemaId, { total }) }] });
    await (total === 1 ? transaction.abort() : transaction.commit());
  }
  await producer.disconnect();
  const [order] = await readOrders(kafka, 1);
  assert.deepEqual({ ...(await registry.decode(order)) }, { total: 20 });
});

test("no record is lost while each broker is killed", async (t) => {
  const cluster = await start({ brokers: 3, topics: "orders:1:3" });
  t.after(cluster.stop);
  for (const { id } of cluster.brokers) {
    await cluster.kill(id);
    assert.equal(cluster.brokers[id - 1].pid, null);
    const producer = connect(cluster).producer();
    await producer.connect();
    await producer.send({ topic: "orders", messages: [{ value: `${id}` }] });
    await producer.disconnect();
    await cluster.restart(id);
  }
  assert.deepEqual((await readOrders(connect(cluster), 3)).map(String), ["1", "2", "3"]);
});

test("requests that overlap get their own responses, and a stopped cluster leaves nothing", async () => {
  const cluster = await start();
  const results = await Promise.allSettled([cluster.kill(2), cluster.restart(1), cluster.apply("a\nkill 1"), cluster.apply(SHOP)]);
  assert.deepEqual(results.map((it) => it.status), ["rejected", "fulfilled", "rejected", "fulfilled"]);
  assert.equal(execFileSync(program(), ["topic", "list", "-b", cluster.bootstrapServers]).toString(), "invoices\norders\n");
  await cluster[Symbol.asyncDispose]();
  assert.equal(existsSync(cluster.directory), false);
  await cluster.stop();
  await assert.rejects(cluster.kill(1), /has been stopped/);
});

test("a start fails with the message of the broker", async () => {
  await assert.rejects(start({ settings: { "num.partitions": "many" } }), /broker 1 did not start.*num\.partitions/);
  await assert.rejects(start({ apply: "missing.toml" }), OttlaError);
  // @ts-expect-error The types reject this option too.
  await assert.rejects(start({ topic: "orders" }), /the option topic is unknown/);
});

test("another platform is named", async (t) => {
  const platform = process.platform;
  Object.defineProperty(process, "platform", { value: "win32" });
  t.after(() => Object.defineProperty(process, "platform", { value: platform }));
  await assert.rejects(start(), /cannot run on win32/);
});

for (const [ending, rest] of [["forgets to stop them", ""], ["is killed", "process.kill(process.pid, 'SIGKILL')"]]) {
  test(`the brokers end when the runner ${ending}`, async () => {
    const script = `require("ottla").start({ brokers: 3 }).then((it) => { console.log(it.directory); ${rest} })`;
    const runner = spawn(process.execPath, ["-e", script], { stdio: ["ignore", "pipe", "inherit"] });
    const [[line]] = await Promise.all([once(runner.stdout, "data"), once(runner, "exit")]);
    assert.match(String(line), /ottla-/);
    while (existsSync(String(line).trim())) await setTimeout(20);
  });
}
