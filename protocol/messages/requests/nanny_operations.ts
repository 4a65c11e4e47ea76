/**
 * The table of requests that a nanny (the supervisor of a worker process) handles. They follow Dask's
 * `distributed/nanny.py`.
 */

import {
  type Address,
  isName,
  isRecord,
  isString,
  optionalNumber,
  type RawMessage,
} from "../types/field_validators.ts";
import { restartSeconds } from "./membership.ts";
import {
  type Access,
  converted,
  EVERYBODY,
  expecting,
  named,
  plain,
  unimplemented,
} from "../types/operation_table.ts";
import { pluginAdd, pluginRemove } from "./plugins.ts";
import { CLOSE, ECHO, LINKS } from "./server_operations.ts";

/** Access for the scheduler, and for clients that may administer the cluster. */
const CONTROL: Access = { client: "administer", roles: ["scheduler"] };

/** Level and text of a line in the log. */
type LogLine = readonly [level: string, line: string];

/** A nanny's response to `identity`. */
export interface NannyIdentity {
  /** Always `"Nanny"`. */
  readonly type: "Nanny";
  /** Name of the nanny's worker, or else the nanny's address. */
  readonly id: string;
  /** Address of the scheduler. */
  readonly scheduler: Address;
  /** Address of the nanny's worker; null while there is none. */
  readonly worker: Address | null;
}

function row<const Op extends string, Reply>(op: Op, reply: (value: unknown) => Reply) {
  const request = (message: RawMessage) => ({
    op,
    /** Seconds to wait; null for no limit. */
    timeout: restartSeconds(message),
    /** Reason, for the log. */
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
      "the identity of a nanny",
      (value): value is NannyIdentity => isRecord(value) && value["type"] === "Nanny",
    ),
  },
  "echo": ECHO,
  "links": LINKS,
  /** Kills the worker process. As after any other exit, a new one is started. */
  "kill": row("kill", () => null),
  /** Responds once a worker is running. */
  "instantiate": row("instantiate", String),
  /** Stops the worker process, and responds once a new one runs: `"OK"`, or `"timed out"`. */
  "restart": row("restart", String),
  /** Shuts down the worker and the nanny. */
  "terminate": { ...row("terminate", expecting("a string", isString)), mayWait: false },
  /** Announces that the worker is about to exit, and must not be restarted. */
  "close_gracefully": { ...row("close_gracefully", () => null), mayWait: false },
  "get_logs": {
    access: CONTROL,
    answer: "small",
    request: (message: RawMessage) => ({ op: "get_logs" as const, n: optionalNumber(message, "n") }),
    reply: converted("lines", (value) => Array.isArray(value) ? value as readonly LogLine[] : undefined),
  },
  "plugin_add": pluginAdd("plugin_add"),
  "plugin_remove": pluginRemove("plugin_remove"),
  ...unimplemented(["connection_stream", "dump_state", "run"]),
});

/** The topic to which a nanny logs that it killed its worker for using too much memory, as in Dask. */
export const MEMORY_RESTART_TOPIC = "worker-restart-memory";
