/**
 * An example of each request and message of Python's clients that has no counterpart in this package's own
 * client, with the fields that they send.
 */

import type { RawMessage } from "../../../protocol/messages/types/field_validators.ts";
import { fromTagged, loadVectors } from "../protocol/vectors.ts";
import { Serialized } from "../../../protocol/msgpack/serialized.ts";

const named = { name: "x" };
const client = "Client-python";
const pickle = Uint8Array.of(0x80, 4, 0x4e, 0x2e);
const flush = { client, uid: Uint8Array.of(1, 2) };

/** Progress bars and event streams. */
const FEEDS = loadVectors("feeds").map(({ id: _, description: __, ...message }) => {
  return fromTagged(message, { floats: false }) as RawMessage & { readonly op: string };
});

/** Requests to a scheduler. */
export const DASK_REQUESTS: readonly (RawMessage & { readonly op: string })[] = [
  { op: "semaphore_register", name: ["lock", 1], max_leases: 1, lease_timeout: 30 },
  { op: "semaphore_acquire", ...named, timeout: "1 s", lease_id: "l" },
  { op: "semaphore_release", ...named, lease_id: "l" },
  { op: "semaphore_refresh_leases", ...named, lease_ids: ["l"] },
  { op: "semaphore_value", ...named },
  { op: "semaphore_close", ...named },
  { op: "multi_lock_acquire", locks: ["a", "b"], id: "m", timeout: null, num_locks: 1 },
  { op: "multi_lock_release", id: "m" },
  { op: "event_wait", ...named, timeout: 0.1 },
  { op: "event_set", ...named },
  { op: "event_clear", ...named },
  { op: "event_is_set", ...named },
  { op: "variable_set", ...named, key: "inc-1", timeout: 0.1 },
  { op: "variable_get", ...named, client, timeout: 0.1 },
  { op: "queue_create", ...named, maxsize: 2 },
  { op: "queue_put", ...named, data: { a: [1] }, timeout: 0.1 },
  { op: "queue_get", ...named, timeout: 0.1, batch: false },
  { op: "queue_qsize", ...named },
  {
    op: "publish_put",
    names: ["d"],
    keys: [["inc-1"]],
    data: [new Serialized({}, [])],
    override: false,
    ...flush,
  },
  { op: "publish_wait_flush", uid: flush.uid },
  { op: "publish_delete", names: ["d"], ...flush },
  { op: "publish_get", names: ["d"] },
  { op: "publish_list" },
  { op: "set_metadata", keys: ["a", "b"], value: { c: 1 } },
  { op: "get_metadata", keys: ["a"], default: null },
  { op: "log_event", topic: ["t"], msg: { a: 1 } },
  { op: "events", topic: "t" },
  { op: "replicate", keys: ["inc-1"], n: 2, workers: null, branching_factor: 2 },
  { op: "rebalance", keys: null, workers: null },
  { op: "amm_handler", method: "running" },
  { op: "get_error_cause", keys: ["inc-1"] },
  { op: "get_runspec", key: "inc-1" },
  { op: "ncores_running", workers: null },
  { op: "nbytes", keys: null, summary: true },
  { op: "get_task_status", keys: ["inc-1"] },
  { op: "get_story", keys_or_stimuli: ["inc-1"] },
  { op: "check_idle" },
  { op: "set_resources", worker: "tcp://127.0.0.1:9", resources: { GPU: 1 } },
  { op: "set_restrictions", worker: { "inc-1": ["tcp://127.0.0.1:9"] } },
  { op: "workers_to_close", n: 1 },
  { op: "adaptive_target", target_duration: "5s" },
  { op: "shuffle_get", id: "s", worker: "tls://10.0.0.1:1" },
  { op: "shuffle_get_or_create", shuffle_id: "s", key: "inc-1", worker: "tls://10.0.0.1:1" },
  { op: "shuffle_restrict_task", id: "s", run_id: 1, key: "inc-1", worker: "tls://10.0.0.1:1" },
  { op: "shuffle_barrier", id: "s", run_id: 1, consistent: false },
  { op: "get_task_stream", start: "5 s", stop: 1, count: 3, start_index: null },
  { op: "get_task_stream_index" },
  { op: "start_task_metadata", name: "t" },
  { op: "stop_task_metadata", name: "t" },
  { op: "memory_sampler_start", client, measure: "optimistic", interval: 0.5 },
  { op: "memory_sampler_stop", key: "memory-sampler-0" },
  ...FEEDS,
  { op: "subscribe_worker_status" },
  { op: "connection_stream" },
  { op: "dump_state", exclude: ["tasks"] },
  { op: "add_keys", worker: "tcp://127.0.0.1:9", keys: ["inc-1"] },
  { op: "echo", data: [1] },
  { op: "run_function", function: pickle, args: pickle, kwargs: pickle, wait: true },
  { op: "performance_report", start: 1, last_count: 0, code: "", mode: null },
  { op: "broadcast", msg: { op: "identity" }, workers: null, on_error: "ignore" },
  { op: "proxy", msg: { op: "identity" }, worker: "tcp://127.0.0.1:9" },
  { op: "versions", packages: [] },
  { op: "worker_logs", n: 5, workers: null, nanny: false },
  { op: "logs", n: 5 },
  { op: "get_logs", n: null },
  { op: "call_stack", keys: null },
  { op: "profile", key: null, workers: null, merge_workers: true, start: null, stop: null, server: false },
  { op: "benchmark_hardware" },
  { op: "get_cluster_state", exclude: [] },
  { op: "dump_cluster_state_to_url", url: "s3://dump", exclude: [], format: "yaml" },
  { op: "restart_workers", workers: [], timeout: 1, on_error: "return", wait_for_workers: false },
  { op: "register_worker_plugin", plugin: pickle, name: "p", idempotent: false },
  { op: "unregister_worker_plugin", name: "p" },
  { op: "register_nanny_plugin", plugin: pickle, name: "p", idempotent: false },
  { op: "unregister_nanny_plugin", name: "p" },
  { op: "register_scheduler_plugin", plugin: pickle, name: "p", idempotent: false },
  { op: "unregister_scheduler_plugin", name: "p" },
];

/** Messages on a client's stream. */
export const DASK_MESSAGES: readonly (RawMessage & { readonly op: string })[] = [
  { op: "subscribe-topic", topic: "t", client },
  { op: "variable-future-received-confirm", ...named, key: "inc-1", token: "t" },
  { op: "variable_delete", ...named },
  { op: "queue-future-release", ...named, key: "inc-1" },
  { op: "queue_release", ...named },
  { op: "publish_flush_batched_send", uid: Uint8Array.of(1, 2) },
  { op: "unsubscribe-topic", topic: "t", client },
];
