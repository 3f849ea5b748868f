// Real servers with a console, their official clients, and `skylark admin` to check effects.
import { spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import readline from "node:readline";
import { GrpcClient, RemotingClient } from "./clients.mjs";
import { execute, HERE } from "./setup.mjs";
import { PATIENCE_MS, waitFor } from "./wait.mjs";

const SERVER_SETTINGS = [
  "brokerName=broker-a",
  "recallMessageEnable=true",
  "transactionCheckMax=1000000",
  "subscriptionClassGraceMillis=1",
];

/** Has `url` (the console), `namesrv`, `broker`, and `superUser` ({name, password} or null). */
export class Cluster {
  /** Further programs, whose stop() is called before the servers stop. */
  clients = [];
  #child;
  #exit;
  #grpc;
  #remoting;

  /** Starts empty servers. `kind` is "open", "secure", "failover" or "managed". */
  static async start(binary, kind, settings = []) {
    const cluster = new Cluster();
    await cluster.#start(path.resolve(binary), kind, settings);
    return cluster;
  }

  async #start(binary, kind, settings) {
    this.binary = binary;
    this.directory = fs.mkdtempSync(path.join(os.tmpdir(), "skylark-test-"));
    const own = [...SERVER_SETTINGS, `auditLogFile=${this.directory}/audit.log`];
    const isSingle = kind === "open" || kind === "secure";
    const words = [binary, this.directory, kind, ...(isSingle ? own : []), ...settings];
    this.#child = spawn("python3", [path.join(HERE, "harness/servers.py"), ...words], {
      stdio: ["pipe", "pipe", "inherit"],
    });
    this.#exit = once(this.#child, "close");
    for await (const line of readline.createInterface(this.#child.stdout)) {
      const { grpc, ...facts } = JSON.parse(line);
      Object.assign(this, facts, { grpcEndpoint: grpc });
      break;
    }
    if (!this.url) throw new Error(`the servers did not start; see ${this.directory}`);
    this.#child.stdout.resume();
    await waitFor("the broker's registration", () => this.tryAdmin("topic", "describe", "TBW102"));
  }

  /** The environment in which clients and commands reach only this cluster, as its Super user. */
  get env() {
    const { name, password } = this.superUser ?? {};
    return {
      PATH: process.env.PATH,
      HOME: this.directory,
      NAMESRV_ADDR: this.namesrv,
      ...(name && { SKYLARK_ACCESS_KEY: name, SKYLARK_SECRET_KEY: password }),
    };
  }

  get grpc() {
    return (this.#grpc ??= new GrpcClient(this.grpcEndpoint, this.directory, this.env));
  }

  get remoting() {
    return (this.#remoting ??= new RemotingClient(this.namesrv, this.directory, this.env));
  }

  /** Runs `skylark admin WORDS --json`, which must succeed, and returns its document. */
  async admin(...words) {
    const all = ["admin", ...words.map(String), "--json", "--timeout", String(PATIENCE_MS)];
    const { stdout } = await execute(this.binary, all, { env: this.env, maxBuffer: 1 << 26 });
    return JSON.parse(stdout);
  }

  /** Like admin(), but returns null if the cluster answers with an error. */
  async tryAdmin(...words) {
    try {
      return await this.admin(...words);
    } catch (error) {
      if (error.code === 1) return null;
      throw error;
    }
  }

  /** Creates a topic, and waits for its route. `options` are those of `topic create`. */
  async createTopic(topic, queues = 1, ...options) {
    await this.admin("topic", "create", topic, "--queues", queues, ...options);
    await waitFor(`the route of ${topic}`, () => this.tryAdmin("topic", "describe", topic));
  }

  /** Returns false if the server did not stop cleanly; its directory is then kept. */
  async stop() {
    for (const client of this.clients) client.stop();
    this.#grpc?.stop();
    this.#remoting?.stop();
    this.#child.stdin.end();
    const [status] = await this.#exit;
    if (status === 0) fs.rmSync(this.directory, { recursive: true, maxRetries: 3 });
    return status === 0;
  }
}
