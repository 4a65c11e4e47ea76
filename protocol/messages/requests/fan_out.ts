/**
 * Fan-out requests: the scheduler forwards them to workers or nannies, and responds with the collected
 * replies. All but `list_files` and `profile_tasks` exist in Dask.
 */

import { isSampledTasks, samplingRequest } from "../monitoring/sampled_calls.ts";
import {
  type Address,
  checkName,
  checkNames,
  isName,
  isRecord,
  optionalKeys,
  optionalNumber,
  type RawMessage,
  refuse,
} from "../types/field_validators.ts";
import { keyedFromWire } from "../types/keys.ts";
import { parseListFiles } from "./list_files.ts";
import { restartSeconds } from "./membership.ts";
import {
  type Access,
  ADMINISTER,
  converted,
  expecting,
  nothing,
  OBSERVE,
  SUBMIT,
} from "../types/operation_table.ts";
import { pluginBytes } from "./plugins.ts";
import { profiled } from "../monitoring/profile.ts";
import type { Runtime } from "../types/run_spec.ts";

function row<const Op extends string, Fields extends object, Reply>(
  op: Op,
  access: Access,
  fields: (message: RawMessage) => Fields,
  reply: (value: unknown) => Reply,
) {
  const request = (message: RawMessage): Readonly<Fields> & { readonly op: Op } => {
    return { op, ...fields(message) };
  };
  return { access, answer: "small", request, reply } as const;
}

/** Replies by the address of the worker that sent them. */
export type ByWorker<Answer = unknown> = Readonly<Record<Address, Answer>>;

const byWorker = (value: unknown): ByWorker => value as ByWorker;

function stacksByWorker(value: unknown): ByWorker | undefined {
  if (!isRecord(value)) return undefined;
  const all = Object.entries(value).map(([worker, stacks]) => {
    return [
      worker,
      typeof stacks === "object" && stacks !== null ? keyedFromWire(stacks) : undefined,
    ] as const;
  });
  if (all.some(([, stacks]) => stacks === undefined)) return undefined;
  return Object.fromEntries(all);
}

/** What to do if a worker can't be reached: fail the request, return the error as its reply, or omit it. */
export type OnError = "raise" | "return" | "return_pickle" | "ignore";

const ON_ERROR: readonly unknown[] = ["raise", "return", "return_pickle", "ignore"];

function checkOnError(message: RawMessage): OnError {
  const given = message["on_error"] ?? "raise";
  return ON_ERROR.includes(given)
    ? given as OnError
    : refuse(message, "on_error", `one of ${ON_ERROR.join(", ")}`);
}

/** Parses the field `msg`: the request to forward to workers, unchanged. */
function forwardedRequest(message: RawMessage): { readonly msg: RawMessage & { readonly op: string } } {
  const { msg } = message as { readonly msg?: unknown };
  if (!isRecord(msg) || !isName(msg["op"])) return refuse(message, "msg", `a request: a map with "op"`);
  return { msg: msg as RawMessage & { readonly op: string } };
}

/** Parses a plugin registration. The plugin's bytes are opaque to the scheduler. */
function plugin(message: RawMessage) {
  const { idempotent } = message as { readonly idempotent?: unknown };
  return { ...named(message), plugin: pluginBytes(message), idempotent: idempotent === true };
}

/** Returns the names in an array or set; an empty array for any other value. */
export function namesIn(value: unknown): readonly string[] {
  return Array.isArray(value) || value instanceof Set ? [...value].filter(isName) : [];
}

/**
 * Parses a plugin's name, and the runtime of the workers that can run it (not in Dask;
 * `docs/internals/wire.md`).
 */
const named = (message: RawMessage): { readonly name: string; readonly runtime: Runtime } => ({
  name: checkName(message, "name"),
  runtime: message["runtime"] === "deno" ? "deno" : "python",
});

/** Administrators that are not in a sandbox. */
const UNCONFINED: Access = { ...ADMINISTER, leavesSandbox: true };

/** The table rows for fan-out requests. */
export const FAN_OUT_REQUESTS = {
  broadcast: {
    ...row("broadcast", UNCONFINED, (message) => ({
      ...forwardedRequest(message),
      workers: checkNames(message, "workers"),
      hosts: checkNames(message, "hosts"),
      nanny: message["nanny"] === true,
      on_error: checkOnError(message),
    }), byWorker),
    mayWait: true,
  },
  proxy: {
    ...row("proxy", UNCONFINED, (message) => ({
      ...forwardedRequest(message),
      worker: checkName(message, "worker") as Address,
    }), (value) => value),
    mayWait: true,
  },
  list_files: {
    ...row("list_files", SUBMIT, (message) => ({
      ...parseListFiles(message),
      workers: namesIn(message["workers"]),
    }), byWorker),
    mayWait: true,
  },
  versions: {
    ...row("versions", OBSERVE, (message) => ({ packages: namesIn(message["packages"]) }), (value) => value),
    answer: "large",
  },
  worker_logs: row("worker_logs", ADMINISTER, (message) => ({
    n: optionalNumber(message, "n"),
    workers: checkNames(message, "workers"),
    nanny: message["nanny"] === true,
  }), byWorker),
  logs: row("logs", ADMINISTER, (message) => ({ n: optionalNumber(message, "n") }), (value) => value),
  get_logs: row("get_logs", ADMINISTER, (message) => ({ n: optionalNumber(message, "n") }), (value) => value),
  call_stack: {
    ...row(
      "call_stack",
      OBSERVE,
      (message) => ({ keys: optionalKeys(message, "keys") }),
      converted("stacks by worker and task", stacksByWorker),
    ),
    answer: "large",
  },
  profile: {
    ...row("profile", OBSERVE, (message) => ({
      ...profiled(message),
      workers: checkNames(message, "workers"),
      server: message["server"] === true,
      scheduler: message["scheduler"] === true,
      merge_workers: message["merge_workers"] !== false,
    }), (value) => value),
    answer: "large",
  },
  // More access than `profile` needs, because sampling slows the tasks of all users.
  profile_tasks: {
    ...row(
      "profile_tasks",
      SUBMIT,
      (message) => ({ ...samplingRequest(message), workers: checkNames(message, "workers") }),
      expecting("sampled calls", isSampledTasks),
    ),
    mayWait: true,
  },
  benchmark_hardware: row("benchmark_hardware", ADMINISTER, () => ({}), (value) => value),
  get_cluster_state: row("get_cluster_state", ADMINISTER, (message) => ({
    exclude: namesIn(message["exclude"]),
  }), (value) => value),
  dump_cluster_state_to_url: row("dump_cluster_state_to_url", ADMINISTER, (message) => ({
    url: checkName(message, "url"),
    exclude: namesIn(message["exclude"]),
    format: isName(message["format"]) ? message["format"] : "msgpack",
  }), nothing),
  restart_workers: {
    ...row("restart_workers", ADMINISTER, (message) => ({
      workers: checkNames(message, "workers"),
      timeout: restartSeconds(message),
      wait_for_workers: message["wait_for_workers"] !== false,
      on_error: checkOnError(message),
    }), byWorker),
    mayWait: true,
  },
  register_worker_plugin: row("register_worker_plugin", UNCONFINED, plugin, byWorker),
  unregister_worker_plugin: row("unregister_worker_plugin", ADMINISTER, named, byWorker),
  register_nanny_plugin: row("register_nanny_plugin", UNCONFINED, plugin, byWorker),
  unregister_nanny_plugin: row("unregister_nanny_plugin", ADMINISTER, named, byWorker),
  register_scheduler_plugin: row("register_scheduler_plugin", UNCONFINED, plugin, nothing),
  unregister_scheduler_plugin: row("unregister_scheduler_plugin", ADMINISTER, named, nothing),
} as const;
