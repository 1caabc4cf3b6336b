/// <reference lib="esnext.disposable" />

/** Runs a real Ottla broker, or a cluster of them, for a test. */

export interface StartOptions {
  /** The number of brokers. The default is 1. A cluster needs three to survive the failure of one. */
  brokers?: number;
  /** The topics to create, each as `NAME[:PARTITIONS[:REPLICAS[:compact]]]`. */
  topics?: string | readonly string[];
  /** Files or directories with topics, schemas and other definitions, for `ottla apply`. */
  apply?: string | URL | readonly (string | URL)[];
  /** Settings of all brokers, such as `{ "auto.create.topics.enable": false }`. */
  settings?: Readonly<Record<string, string | number | boolean>>;
}

/** One broker of a cluster. Its addresses stay the same when it is restarted. */
export interface Broker {
  readonly id: number;
  /** The address for Kafka clients, as `host:port`. */
  readonly address: string;
  /** The URL of the schema registry, the REST gateway and the console. */
  readonly httpUrl: string;
  /** The ID of the process, or `null` after the broker has been killed. */
  readonly pid: number | null;
  /** The path of its log file. */
  readonly log: string;
}

/** A running cluster. It does not keep Node.js running, and it stops when the process ends. */
export interface Cluster extends AsyncDisposable {
  /** The addresses with commas between them, for the client setting `bootstrap.servers`. */
  readonly bootstrapServers: string;
  /** The same addresses as a list, for the option `brokers` of KafkaJS. */
  readonly addresses: string[];
  /** The `httpUrl` of the first broker. */
  readonly schemaRegistryUrl: string;
  /** The directory with the brokers' data and logs. It is deleted when the cluster stops. */
  readonly directory: string;
  readonly brokers: readonly Broker[];
  /** Kills a broker with SIGKILL. The IDs begin with 1. */
  kill(brokerId: number): Promise<void>;
  /**
   * Starts a broker again with its data, after killing it if it is running. The call waits until the broker is ready, unless too
   * few brokers are running for that.
   */
  restart(brokerId: number): Promise<void>;
  /** Applies a file or directory with topics, schemas and other definitions, as `ottla apply` does. */
  apply(path: string | URL): Promise<void>;
  /** Kills the brokers, and deletes their data. Further calls have no effect. */
  stop(): Promise<void>;
}

/** A cluster could not be started, or could not carry out a request. */
export class OttlaError extends Error {}

/**
 * Starts a cluster on free ports and in a temporary directory, and waits until it is ready. If it cannot start, the promise is
 * rejected with an `OttlaError` that has the broker's own message.
 */
export function start(options?: StartOptions): Promise<Cluster>;

/** Returns the path of the `ottla` program, which is also the command-line tool. */
export function program(): string;
