// Runs `ottla dev --temporary --control`, which does all the work, and exchanges lines with it.
"use strict";

const { spawn } = require("node:child_process");
const { existsSync } = require("node:fs");
const { machine } = require("node:os");
const path = require("node:path");
const { createInterface } = require("node:readline");
const { fileURLToPath } = require("node:url");

/**
 * @typedef {{ id: number, address: string, http_url: string, pid: number | null, log: string }} BrokerLine
 * @typedef {{ bootstrap_servers: string, schema_registry_url: string, directory: string, brokers: BrokerLine[] }} ClusterLine
 */

const OPTIONS = ["brokers", "topics", "apply", "settings"];
/** How much of the command's standard error is kept, in characters. */
const ERRORS_MAX = 65536;

class OttlaError extends Error {
  /** @override */
  name = "OttlaError";
}

/** @type {typeof import("./index").program} */
function program() {
  const file = path.join(__dirname, "bin", machine(), "ottla");
  if (process.platform !== "linux" || !existsSync(file)) {
    throw new OttlaError(
      `the installed ottla program cannot run on ${process.platform} with the processor ${process.arch}: ` +
        "the package can be built with programs for Linux on x64 and arm64",
    );
  }
  return file;
}

/** @param {string | URL} file */
function absolute(file) {
  return typeof file === "string" ? path.resolve(file) : fileURLToPath(file.href);
}

/** The command's process. Each line of its output belongs to the oldest request that has no response yet. */
class Control {
  #child;
  #ended;
  /** @type {{ resolve(line: ClusterLine): void, reject(error: Error): void }[]} */
  #waiting = [];
  /** @type {string | undefined} Why no more requests can be made. */
  #failure;

  /** @param {string[]} options */
  constructor(options) {
    const command = program();
    // In a session of its own, the command survives a kill of our process group, and can clean up.
    const child = spawn(command, ["dev", "--temporary", "--control", ...options], { detached: true });
    let errors = "";
    child.on("error", (error) => (errors = `cannot run ${command}: ${error.message}`));
    child.stderr.setEncoding("utf8").on("data", (text) => (errors = (errors + text).slice(-ERRORS_MAX)));
    // If a request cannot be written, the process has ended, which is reported below.
    child.stdin.on("error", () => {});
    createInterface({ input: child.stdout }).on("line", (line) => {
      const [response, request] = [JSON.parse(line), this.#waiting.shift()];
      this.#keepAlive(this.#waiting.length > 0 || this.#failure !== undefined);
      if ("error" in response) request?.reject(new OttlaError(response.error));
      else request?.resolve(response);
    });
    this.#child = child;
    this.#ended = new Promise((resolve) => {
      child.on("close", (status, signal) => {
        this.#failure ??= errors.trim() || `ottla has exited with ${signal ?? `status ${status}`}`;
        for (const request of this.#waiting.splice(0)) request.reject(new OttlaError(this.#failure));
        resolve(undefined);
      });
    });
  }

  /** @param {boolean} isNeeded */
  #keepAlive(isNeeded) {
    const { stdin, stdout, stderr } = this.#child;
    const pipes = /** @type {import("node:net").Socket[]} */ ([stdin, stdout, stderr]);
    for (const handle of [this.#child, ...pipes]) handle[isNeeded ? "ref" : "unref"]();
  }

  /**
   * @param {string} [command] Without one, the response is the line that the cluster prints when it is ready.
   * @returns {Promise<ClusterLine>}
   */
  async request(command) {
    if (this.#failure !== undefined) throw new OttlaError(this.#failure);
    if (command?.includes("\n")) throw new OttlaError(`an argument must not contain a line break: ${JSON.stringify(command)}`);
    this.#keepAlive(true);
    if (command) this.#child.stdin.write(`${command}\n`);
    return new Promise((resolve, reject) => this.#waiting.push({ resolve, reject }));
  }

  async stop() {
    this.#failure ??= "the cluster has been stopped";
    this.#keepAlive(true);
    this.#child.kill();
    await this.#ended;
  }
}

/** @type {typeof import("./index").start} */
async function start(options = {}) {
  const unknown = Object.keys(options).find((name) => !OPTIONS.includes(name));
  if (unknown) throw new TypeError(`the option ${unknown} is unknown: the options are ${OPTIONS.join(", ")}`);
  const { brokers = 1, topics = [], apply = [], settings = {} } = options;
  const control = new Control([
    `--brokers=${brokers}`,
    ...[topics].flat().map((topic) => `--topic=${topic}`),
    ...[apply].flat().map((file) => `--apply=${absolute(file)}`),
    ...(settings instanceof Map ? [...settings] : Object.entries(settings)).map(([name, value]) => `--set=${name}=${value}`),
  ]);
  let line = await control.request();
  /** @param {string} command */
  const request = async (command) => {
    line = await control.request(command);
  };
  return {
    bootstrapServers: line.bootstrap_servers,
    addresses: line.brokers.map((it) => it.address),
    schemaRegistryUrl: line.schema_registry_url,
    directory: line.directory,
    get brokers() {
      return line.brokers.map(({ id, address, http_url: httpUrl, pid, log }) => ({ id, address, httpUrl, pid, log }));
    },
    kill: (brokerId) => request(`kill ${brokerId}`),
    restart: (brokerId) => request(`restart ${brokerId}`),
    apply: async (file) => request(`apply ${absolute(file)}`),
    stop: () => control.stop(),
    [Symbol.asyncDispose]: () => control.stop(),
  };
}

module.exports = { OttlaError, program, start };
