// Drives the official Go clients: tests/interop/grpc/go/console and .../remoting/go/console.
//
// Each program reads JSON requests {id, op, ...} and prints "reply {id, result, error}" for each,
// in any order. Both programs sign with SKYLARK_ACCESS_KEY and SKYLARK_SECRET_KEY, if set.
import { spawn } from "node:child_process";
import path from "node:path";
import readline from "node:readline";
import { WORK } from "./setup.mjs";

class Client {
  #child;
  #pending = new Map();
  #lastId = 0;
  #ended;

  constructor(program, address, directory, env) {
    this.#child = spawn(path.join(WORK, program), [address], {
      env: { ...env, HOME: directory, "user.home": directory },
      stdio: ["pipe", "pipe", "inherit"],
    });
    readline.createInterface(this.#child.stdout).on("line", (line) => {
      if (line.startsWith("reply ")) this.#settle(JSON.parse(line.slice("reply ".length)));
    });
    this.#child.on("close", (status) => {
      this.#ended = `the ${program} client ended with status ${status}`;
      for (const id of this.#pending.keys()) this.#settle({ id, error: this.#ended });
    });
  }

  #settle({ id, result, error }) {
    const { resolve, reject, what } = this.#pending.get(id);
    this.#pending.delete(id);
    if (error) reject(new Error(`${what}: ${error}`));
    else resolve(result);
  }

  call(op, fields) {
    if (this.#ended) return Promise.reject(new Error(this.#ended));
    const id = ++this.#lastId;
    this.#child.stdin.write(`${JSON.stringify({ id, op, ...fields })}\n`);
    const what = `${op} ${fields.topic ?? fields.instance}`;
    return new Promise((resolve, reject) => this.#pending.set(id, { resolve, reject, what }));
  }

  /** Sends a string or a Buffer, and returns the message id. Options: tag, keys, properties. */
  send(topic, body, options = {}) {
    return this.call("send", { topic, body: Buffer.from(body).toString("base64"), ...options });
  }

  stop() {
    this.#child.stdin.end();
  }
}

/** Its send() also takes messageGroup, delayMs, and transaction: "commit", "rollback" or "open". */
export class GrpcClient extends Client {
  constructor(...parameters) {
    super("grpc", ...parameters);
  }

  /**
   * Receives and acknowledges exactly `count` messages, and returns their ids. The simple consumer
   * stays connected, with the filter of its first call.
   */
  receive(group, topic, count, sql = "") {
    return this.call("receive", { group, topic, count, sql });
  }
}

export class RemotingClient extends Client {
  constructor(...parameters) {
    super("remoting", ...parameters);
  }

  /**
   * Starts a push consumer whose client id ends with `instance`, which must be unique. It fails
   * each message whose body contains "poison": `retries` times, a second apart, then for good.
   * It never finishes a message whose body contains "stall".
   */
  join(group, topic, instance, { tags = "*", retries = 0 } = {}) {
    return this.call("join", { group, topic, instance, tags, retries });
  }

  /** Returns the ids of the messages that the consumer has consumed, with repetitions. */
  consumed(instance) {
    return this.call("consumed", { instance });
  }

  leave(instance) {
    return this.call("leave", { instance });
  }
}
