/**
 * Answers the requests about failed tasks. Values pass through the scheduler serialized. Only those that
 * a detached job keeps stay there.
 */

import type { ConnectionPool } from "../../comm/rpc/pool.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { Deadline } from "../../internal/async/deadline.ts";
import { messageOf, TimeoutError } from "../../internal/errors.ts";
import { isolated } from "../../protocol/framing/payload_copies.ts";
import { nested, PREVIEW, type PreviewRequest } from "../../protocol/messages/functions/input_preview.ts";
import type { CallRefusal, FailureReport, TaskCall } from "../../protocol/messages/requests/debugging.ts";
import { WORKER_OPERATIONS } from "../../protocol/messages/requests/worker_operations.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { encodeMsgpack } from "../../protocol/msgpack/msgpack.ts";
import type { Serialized } from "../../protocol/msgpack/serialized.ts";
import { decodeError } from "../../protocol/values/errors/remote_error.ts";
import { deserializeValue, serializeArguments } from "../../protocol/values/serialize.ts";
import type { TlsInfo } from "../../security/tls_session_info.ts";
import type { Driver } from "../driver/driver.ts";
import type { BorrowedCall } from "../extensions/debugging/debugging.ts";
import type { FailureFacts, PreviewPlan } from "../extensions/debugging/failure_facts.ts";
import type { Gatherer } from "./gatherer.ts";
import { callerOf } from "../streams/authorization.ts";

/** Milliseconds after which a preview is given up, and its thread is stopped. */
const PREVIEW_MS = 10_000;
/** Maximum bytes of a preview that is decoded here. A worker's own are shorter. */
const PREVIEW_BYTES_MAX = 16_384;

/** What {@linkcode DebuggingRequests} need from their scheduler. */
export interface DebuggingHost {
  readonly driver: Pick<Driver, "request" | "isStopped">;
  readonly gatherer: Pick<Gatherer, "gather">;
  /** Connections to workers. */
  readonly pool: Pick<ConnectionPool, "call">;
  readonly clock: Clock;
}

/** Serves `get_call` and `explain_failure`. Their callers must have `submit` access. */
export class DebuggingRequests {
  readonly #host: DebuggingHost;

  constructor(host: DebuggingHost) {
    this.#host = host;
  }

  /**
   * Returns the call of a task with the values of its inputs, if the peer of `tls` has submitted it.
   *
   * @param toRun Whether the peer will run the function.
   */
  async getCall(
    key: Key,
    toRun: boolean,
    tls: TlsInfo | undefined,
    signal: AbortSignal,
  ): Promise<TaskCall | CallRefusal> {
    const { driver, gatherer } = this.#host;
    const borrow = { op: "borrow_call", key, toRun, caller: callerOf({ tls }) } as const;
    const borrowed = await driver.request(borrow, signal) as BorrowedCall | CallRefusal;
    if ("code" in borrowed) return borrowed;
    const { id, keys, ...call } = borrowed;
    try {
      const reply = await gatherer.gather(keys, null, signal);
      if (reply.status === "OK") return { ...call, inputs: keys.map((one) => reply.data[one] as Serialized) };
      const reason = `its input "${keyText(reply.keys[0] as Key)}" could not be fetched from a worker`;
      return { code: "INPUTS_GONE", key: call.key, reason };
    } finally {
      if (!driver.isStopped) await driver.request({ op: "return_call", id }, new AbortController().signal);
    }
  }

  /** Handles the event `copy-inputs`. Never rejects. */
  async copyInputs(number: number, keys: readonly Key[], signal: AbortSignal): Promise<void> {
    const { driver, gatherer } = this.#host;
    const reply = await gatherer.gather(keys, null, signal).catch(() => undefined);
    const inputs = reply?.status === "OK" ? keys.map((key) => isolated(reply.data[key] as Serialized)) : null;
    await driver.request({ op: "inputs_copied", number, inputs }, signal).catch(() => {}); // it is closing
  }

  /**
   * Returns the error of a failed task, with a preview of its input, which can take up to 10 s. Only owners
   * and administrators get either. Null if the task is unknown or has not failed.
   */
  async explainFailure(
    key: Key,
    tls: TlsInfo | undefined,
    signal: AbortSignal,
  ): Promise<FailureReport | null> {
    const request = { op: "failure_facts", key, caller: callerOf({ tls }) } as const;
    const facts = await this.#host.driver.request(request, signal) as FailureFacts | null;
    if (facts === null) return null;
    const { preview, ...report } = facts;
    const without = (why: string) => ({
      ...report,
      input: null,
      whyNoInput: `The input is not shown: ${why}.`,
    });
    if (typeof preview === "string") return without(preview);
    try {
      return { ...report, input: await this.#preview(preview, signal), whyNoInput: "" };
    } catch (error) {
      signal.throwIfAborted();
      return without(messageOf(error));
    }
  }

  /** Has a worker describe the arguments, in one of its threads for `Client.run`. */
  async #preview(
    { worker, layout, args, positions, inputs }: PreviewPlan,
    given: AbortSignal,
  ): Promise<string> {
    const { gatherer, pool, clock } = this.#host;
    const late = (ms: number) => new TimeoutError(`the workers did not describe it within ${ms / 1000} s`);
    using deadline = new Deadline({ signal: given, timeout: PREVIEW_MS }, late, clock);
    const { signal = given } = deadline;
    const keys = inputs.filter(({ isFetched }) => isFetched).map(({ key }) => key);
    const fetched = await gatherer.gather(keys, null, signal);
    const values = new Map(fetched.status === "OK" ? Object.entries(fetched.data) : []);
    const request: PreviewRequest = {
      layout,
      args: args instanceof Uint8Array ? args : nested(args),
      positions,
      inputs: inputs.map(({ key, text }) => values.has(key) ? nested(values.get(key) as Serialized) : text),
    };
    const run = {
      body: encodeMsgpack({ kind: PREVIEW, name: PREVIEW }),
      args: serializeArguments([request]),
    };
    const reply = await pool.call(worker, WORKER_OPERATIONS.run, run, signal);
    if (reply.status !== "OK") throw new Error(decodeError(reply.exception).message);
    const text = reply.result.nbytes <= PREVIEW_BYTES_MAX ? deserializeValue(reply.result) : undefined;
    if (typeof text === "string") return text;
    throw new Error(`worker ${worker} sent no short text`);
  }
}
