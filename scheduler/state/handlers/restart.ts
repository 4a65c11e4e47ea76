/**
 * The first half of a restart (`distributed/scheduler.py`, `restart`): all tasks of all clients are
 * cancelled.
 */

import { assert } from "../../../internal/assert.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { releaseKeys } from "./client_stimuli.ts";
import type { ClientState } from "../model/client_state.ts";
import type { Afterwards, SchedulerMachine } from "../model/scheduler_machine.ts";

const REASON = "the cluster was restarted";

/** Releases all keys that clients want, and notifies the clients. */
export function cancelAll(m: SchedulerMachine): Afterwards {
  const wanted = new Map<ClientState, readonly Key[]>();
  for (const cs of m.clients.values()) {
    const keys = Array.from(cs.wantsWhat, (ts) => ts.key);
    wanted.set(cs, keys);
    releaseKeys(m, cs, keys);
  }
  m.extensions.logEvent(m, ["all"], { action: "restart" });
  return () => {
    for (const [cs, keys] of wanted) {
      assert(cs.wantsWhat.size === 0, "A client still wants tasks after a restart");
      for (const key of keys) m.outbox.cancelKey(cs, key, REASON);
      m.outbox.sendToClient(cs, { op: "restart" });
    }
  };
}
