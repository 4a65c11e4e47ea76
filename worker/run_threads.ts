/**
 * Calls functions outside of all tasks (`Client.run`): in a thread that runs no tasks, so that it neither
 * waits for them nor can harm the worker (`docs/decisions/0107-run-keeps-its-thread.md`).
 *
 * @module
 */

import { createHash } from "node:crypto";
import type { Clock } from "../internal/clock.ts";
import { orAborted } from "../internal/deadline.ts";
import { Scope } from "../internal/scope.ts";
import { type FunctionHash, isRecord, type Key, MessageError } from "../messages/common.ts";
import type { Run, RunReply } from "../messages/worker_operations.ts";
import { decodeMsgpack } from "../protocol/msgpack.ts";
import type { ExecutionOutcome, Executor, StartExecutor } from "./executor/executor.ts";

/** Name under which its `console` writes to the worker's log. */
const KEY = "run" as Key;

/** Milliseconds from its start for which a thread takes calls. What they leave in it must not pile up. */
const LIFE_MS = 30_000;

/** The threads of a worker for `Client.run`. One of them stays for the next call: to start one takes long. */
export class RunThreads {
  readonly #startExecutor: StartExecutor;
  readonly #clock: Pick<Clock, "now" | "timer">;
  /** Owns the ends of threads. */
  readonly #ends = new Scope();
  #kept: { readonly thread: RunThread; readonly cancelEnd: () => void } | undefined;

  /** Starts no thread yet. */
  constructor(startExecutor: StartExecutor, clock: Pick<Clock, "now" | "timer">) {
    this.#startExecutor = startExecutor;
    this.#clock = clock;
  }

  /**
   * Calls a function and returns its result or error.
   *
   * @param signal Gives up, and ends the thread.
   */
  async run(request: Run, signal: AbortSignal): Promise<RunReply> {
    if (!isBody(request.body)) {
      throw new MessageError(`Cannot handle "run": there is no function in its body`);
    }
    const thread = this.#take() ?? await RunThread.start(this.#startExecutor, this.#clock.now());
    let isKept = false;
    try {
      const reply = await orAborted(thread.call(request), signal);
      isKept = this.#keep(thread);
      return reply;
    } finally {
      if (!isKept) await thread.close();
    }
  }

  /** Ends the idle thread. A busy one ends when its call does. */
  async close(): Promise<void> {
    this.#endKept();
    await this.#ends.close();
  }

  #take(): RunThread | undefined {
    const kept = this.#kept;
    this.#kept = undefined;
    kept?.cancelEnd();
    return kept?.thread;
  }

  #keep(thread: RunThread): boolean {
    const left = thread.startedAt + LIFE_MS - this.#clock.now();
    if (left <= 0 || this.#kept !== undefined || this.#ends.signal.aborted) return false;
    this.#kept = { thread, cancelEnd: this.#clock.timer(left, () => this.#endKept()) };
    return true;
  }

  #endKept(): void {
    const thread = this.#take();
    if (thread !== undefined) this.#ends.add(() => thread.close());
  }
}

/** An executor with one thread, for one call at a time. */
class RunThread {
  /** In milliseconds. */
  readonly startedAt: number;
  readonly #executor: Executor;
  #onOutcome: (outcome: ExecutionOutcome | undefined) => void = () => {};
  /** The last function. It stays compiled, as calls that follow each other often have the same. */
  #functionHash: FunctionHash | undefined;
  #calls = 0;

  private constructor(executor: Executor, startedAt: number) {
    this.startedAt = startedAt;
    this.#executor = executor;
  }

  static async start(startExecutor: StartExecutor, now: number): Promise<RunThread> {
    const thread: RunThread = new RunThread(
      await startExecutor({ nthreads: 1, onOutcomes: ([outcome]) => thread.#onOutcome(outcome) }),
      now,
    );
    return thread;
  }

  async call({ body, args }: Run): Promise<RunReply> {
    const { promise, resolve } = Promise.withResolvers<ExecutionOutcome | undefined>();
    this.#onOutcome = resolve;
    const [functionHash, runId] = [this.#loadFunction(body), ++this.#calls];
    this.#executor.execute([{ key: KEY, runId, functionHash, args, references: [], dependencies: [] }]);
    const outcome = await promise;
    this.#onOutcome = () => {}; // or the result would be kept with the thread
    if (outcome?.kind === "success") return { status: "OK", result: outcome.result };
    if (outcome?.kind === "failure") return { status: "error", exception: outcome.error };
    throw new Error("The function was withdrawn before it ended");
  }

  #loadFunction(body: Uint8Array): FunctionHash {
    const hash = createHash("sha256").update(body).digest("hex") as FunctionHash;
    if (hash === this.#functionHash) return hash;
    if (this.#functionHash !== undefined) this.#executor.removeFunctions([this.#functionHash]);
    this.#executor.addFunction(hash, body.slice()); // a view would keep the whole request
    return this.#functionHash = hash;
  }

  close(): Promise<void> {
    return this.#executor.close();
  }
}

/** Whether a thread could find a function in it; to start one takes long. */
function isBody(body: Uint8Array): boolean {
  try {
    const fields = decodeMsgpack(body);
    return isRecord(fields) && typeof fields["kind"] === "string";
  } catch {
    return false;
  }
}
