/**
 * Requests to a nanny, the process that watches that of a worker. All of them are Dask's
 * (`distributed/nanny.py`).
 *
 * @module
 */

import { type Address, isName, isRecord, isText, optionalNumber, type RawMessage } from "../types/common.ts";
import { restartSeconds } from "./membership.ts";
import { type Access, converted, EVERYBODY, expecting, lacking, named, plain } from "../types/operations.ts";
import { pluginAdd, pluginRemove } from "./plugins.ts";
import { CLOSE, ECHO, LINKS } from "./server_operations.ts";

/** Administrators and the scheduler. */
const CONTROL: Access = { client: "administer", roles: ["scheduler"] };

/** Level and text of a line in the log. */
type LogLine = readonly [level: string, line: string];

/** What a nanny is. */
export interface NannySelf {
  /** Always this. */
  readonly type: "Nanny";
  /** Name of its worker, or its own address. */
  readonly id: string;
  /** Address of the scheduler. */
  readonly scheduler: Address;
  /** Address of its worker; null while there is none. */
  readonly worker: Address | null;
}

function row<const Op extends string, Reply>(op: Op, reply: (value: unknown) => Reply) {
  const request = (message: RawMessage) => ({
    op,
    /** Seconds to wait; null: without end. */
    timeout: restartSeconds(message),
    /** For the log. */
    reason: isName(message["reason"]) ? message["reason"] : `nanny-${op}`,
  });
  return { access: CONTROL, answer: "small", request, reply, mayWait: true } as const;
}

/** Requests to a nanny. */
export const NANNY_OPERATIONS = named({
  "close": CLOSE,
  "identity": {
    access: EVERYBODY,
    answer: "question",
    request: plain("identity"),
    reply: expecting(
      "what a nanny is",
      (value): value is NannySelf => isRecord(value) && value["type"] === "Nanny",
    ),
  },
  "echo": ECHO,
  "links": LINKS,
  /** Ends the worker's process. As after any other end, another one is started. */
  "kill": row("kill", () => null),
  /** Answers when there is a worker. */
  "instantiate": row("instantiate", String),
  /** Ends the worker's process, and answers when there is another: `"OK"`, or `"timed out"`. */
  "restart": row("restart", String),
  /** Ends the worker and the nanny. */
  "terminate": { ...row("terminate", expecting("a text", isText)), mayWait: false },
  /** The worker is about to end, and no other one is to follow. */
  "close_gracefully": { ...row("close_gracefully", () => null), mayWait: false },
  "get_logs": {
    access: CONTROL,
    answer: "small",
    request: (message: RawMessage) => ({ op: "get_logs" as const, n: optionalNumber(message, "n") }),
    reply: converted("lines", (value) => Array.isArray(value) ? value as readonly LogLine[] : undefined),
  },
  "plugin_add": pluginAdd("plugin_add"),
  "plugin_remove": pluginRemove("plugin_remove"),
  ...lacking(["connection_stream", "dump_state", "run"]),
});

/** The topic to which a nanny logs that it ended its worker for using too much memory, as in Dask. */
export const MEMORY_RESTART_TOPIC = "worker-restart-memory";
