// An idempotent KafkaJS producer: `node numbering_producer.js HOST:PORT TOPIC FOLDER`.
//
// When the file FOLDER/N appears, it writes the number N for each of 50 keys with one call, and prints `sent N`. It is idle otherwise.
'use strict';

const { existsSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const { Kafka, Partitioners } = require('kafkajs');

const KEYS = 50;

async function main([bootstrap, topic, folder]) {
  const kafka = new Kafka({ brokers: bootstrap.split(',') });
  const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  for (let number = 0; ; number += 1) {
    while (!existsSync(`${folder}/${number}`)) {
      await sleep(20);
    }
    const messages = Array.from({ length: KEYS }, (_, key) => ({ key: `kafkajs-${key}`, value: `${number}` }));
    await producer.send({ topic, messages });
    console.log(`sent ${number}`);
  }
}

main(process.argv.slice(2)).catch((error) => {
  console.log(`failed: ${error}`);
  process.exit(1);
});
