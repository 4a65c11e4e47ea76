/** The registration message of fake workers. */

import type { RegisterWorker } from "../../../protocol/messages/requests/membership.ts";
import type { Address, RawMessage } from "../../../protocol/messages/types/field_validators.ts";

/** Returns a valid `register-worker` request of a worker with one thread. */
export function registration(address: string, name: string): RegisterWorker & RawMessage {
  return {
    op: "register-worker",
    reply: false,
    address: address as Address,
    status: "init",
    nthreads: 1,
    name,
    now: 0,
    resources: {},
    memory_limit: null,
    local_directory: "",
    services: {},
    nanny: null,
    pid: 1,
    versions: { host: {}, packages: {} },
    metrics: {
      bandwidth: { total: 5e7, workers: {}, types: {} },
      digests_total_since_heartbeat: {},
      memory: 0,
      managed_bytes: 0,
      spilled_bytes: { memory: 0, disk: 0 },
      task_counts: {},
      time: 0,
      cpu: 0,
    },
    extra: {},
    server_id: "Worker-fake",
    stimulus_id: "s",
  };
}
