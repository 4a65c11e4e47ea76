/** The fuzzer's corpus: every message captured from Dask, and those of our own roles. */

import { createHash } from "node:crypto";
import { encodeFrames, FrameReader } from "../../../protocol/framing/frames.ts";
import { COMPACT_FORMS } from "../../../protocol/messages/streams/compact_forms.ts";
import { decodeLimits, decodeMessage, encodeMessage } from "../../../protocol/framing/message.ts";
import { DASK_MESSAGES, DASK_REQUESTS } from "./python_requests.ts";
import { splitPayload } from "../../../protocol/framing/payload_shards.ts";
import { Serialized } from "../../../protocol/msgpack/serialized.ts";
import { serializeArguments, serializeValue } from "../../../protocol/values/serialize.ts";
import { encodeError } from "../../../protocol/values/errors/remote_error.ts";
import { fromBase64, loadVectors } from "../protocol/vectors.ts";
import { registration } from "../peers/registration.ts";

const NO_PROGRAM = { program: new Uint8Array(0), args: ["a"], env: { DAY: "1" }, cwd: "/no/such/directory" };

/** One message. */
export interface Seed {
  /** As it is on the wire. */
  readonly wire: Uint8Array;
  /** Its frames. */
  readonly frames: readonly Uint8Array[];
  /** What it says; `undefined` for what only Python reads. */
  readonly message: unknown;
}

const FILES = ["framing", "encoding", "handshake", "errors", "transcript-inc", "transcript-more"];
/** Bytes above which a message is left out: damage to bulk finds nothing more. */
const LARGEST = 64 * 1024;

const OWN_LIMITS = decodeLimits({ forms: COMPACT_FORMS });

/** Decodes a message as roles of this package do among themselves: with short forms and numbered texts. */
export function decodeOwn(frames: readonly Uint8Array[]): unknown {
  return decodeMessage(frames, OWN_LIMITS);
}

/** Messages that the fuzzer damages. */
export interface Corpus {
  /** Captured from Dask. */
  readonly captured: readonly Seed[];
  /** Of our own roles; fewer, and each gets further. */
  readonly own: readonly Seed[];
}

/** All messages, in a fixed order. */
export function corpus(): Corpus {
  const captured = FILES.flatMap((name) => loadVectors(name))
    .filter((vector) => typeof vector["wire"] === "string")
    .map((vector) => fromBase64(vector["wire"]));
  const own = ownMessages().flatMap((message) => {
    const long = flat(encodeFrames(encodeMessage(message)));
    const short = flat(encodeFrames(encodeMessage(message, { forms: COMPACT_FORMS })));
    return short.length < long.length ? [long, short] : [long];
  });
  return {
    captured: captured.filter((wire) => wire.length <= LARGEST).map(seedOf),
    own: own.map(seedOf),
  };
}

function seedOf(wire: Uint8Array): Seed {
  const reader = new FrameReader();
  reader.push(wire);
  const frames = reader.next() ?? [];
  const copies = frames.map((frame) => frame.slice());
  let message: unknown;
  try {
    message = copies.length === 0 ? undefined : decodeOwn(copies);
  } catch {
    message = undefined; // a vector of something that must fail
  }
  return { wire, frames: copies, message };
}

/** Chunks as one piece. */
export function flat(chunks: readonly Uint8Array[]): Uint8Array {
  const out = new Uint8Array(chunks.reduce((sum, chunk) => sum + chunk.length, 0));
  let at = 0;
  for (const chunk of chunks) {
    out.set(chunk, at);
    at += chunk.length;
  }
  return out;
}

/** Of everything that structured clone takes. */
function oddities(): unknown {
  const shared = new Uint8Array(8);
  const odd: unknown[] = [
    new Map<unknown, unknown>([[1, { a: new Set([1n, null, undefined]) }]]),
    new Date(0),
    /a+/gi,
    new RangeError("x", { cause: new AggregateError([new TypeError("y")], "z") }),
    [shared, new DataView(shared.buffer, 2, 3), new Float64Array(2), shared.buffer],
    Object(1),
    Object("text"),
    -0,
    [1, , 3],
  ];
  odd.push(odd);
  return odd;
}

/** A payload as it comes over a link with compression, cut in two. */
function compressed(): Serialized {
  const frame = new TextEncoder().encode("the same again and again, ".repeat(1000));
  return splitPayload(new Serialized({ serializer: "bytes" }, [frame]), "lz4", 16_000);
}

const METRICS = {
  bandwidth: { total: 1, workers: {}, types: {} },
  digests_total_since_heartbeat: new Map([[["execute", "inc", "thread-cpu", "seconds"], 1]]),
  memory: 1,
  managed_bytes: 0,
  spilled_bytes: { memory: 0, disk: 0 },
  task_counts: {},
  time: 0,
  cpu: 0,
};

const BODIES = [new Uint8Array([0x81, 0xa4]), new Uint8Array([0x80])] as const;
const HASHES = [hashOf(BODIES[0]), hashOf(BODIES[1])] as const;

function hashOf(body: Uint8Array): string {
  return createHash("sha256").update(body).digest("hex");
}

/** At least one of everything that our roles understand; a test compares it with the tables of operations. */
function ownMessages(): unknown[] {
  const args = serializeArguments([1, { rows: [null] }]);
  const stimulus = { stimulus_id: "s" };
  return [
    ...DASK_REQUESTS,
    DASK_MESSAGES,
    { op: "queue_get", name: "fuzz", timeout: 0.01, batch: false, token: "Client-fuzz/1" },
    [{ op: "queue-get-ended", name: "fuzz", token: "Client-fuzz/1", got: false }],
    { op: "variable_get", name: "fuzz", timeout: 0.01, client: "Client-fuzz", token: "Client-fuzz/2" },
    [{ op: "variable-get-ended", name: "fuzz", token: "Client-fuzz/2" }],
    [{ op: "event", topic: "t", event: [1, "x"] }, { op: "restart" }],
    [
      { op: "log-event", topic: "t", msg: 1 },
      { op: "steal-response", key: "inc-1", state: "ready", ...stimulus },
    ],
    [{
      op: "update-graph",
      groups: [
        { function: HASHES[0], tasks: [["inc-1", args, []], ["inc-2", args, [["inc-1", 1, "rows", 0]]]] },
        { function: HASHES[0], tasks: [["inc-3", args, []]], variant: 0 },
      ],
      functions: [[HASHES[0], BODIES[0]]],
      annotations: { priority: 1, own: { team: "a" } },
      variants: [{ priority: 1, retries: 1 }],
      fifo_timeout: 0.1,
      number: 1,
    }],
    [
      { op: "client-releases-keys", keys: ["inc-1"] },
      { op: "client-desires-keys", keys: ["inc-2"], number: 2 },
    ],
    [{ op: "client-needs-keys", keys: ["inc-1"] }],
    [{ op: "reads-checked", run_id: 1, keys: ["inc-1"], read: true }],
    [{ op: "positions-located", places: [["0123456789abcdef:1:20", "file:///main.ts:3:5"]] }],
    [{ op: "client-releases-functions", functions: [HASHES[0]] }, { op: "report-key", key: "inc-1" }],
    [{ op: "cancel-keys", keys: ["inc-1"], force: true, reason: "r", msg: null }, { op: "heartbeat-client" }],
    [{ op: "close-client" }, { op: "close-stream" }],
    [{
      op: "task-finished",
      status: "OK",
      key: "inc-1",
      run_id: 1,
      nbytes: 8,
      type: new Uint8Array([0x4e, 0x2e]),
      typename: "number",
      metadata: {},
      thread: 1,
      startstops: [{ action: "compute", start: 1, stop: 2 }],
      result: new Uint8Array([1]),
      ...stimulus,
    }],
    [{
      op: "task-erred",
      status: "error",
      key: "inc-1",
      run_id: 1,
      exception: encodeError(new RangeError("x")),
      traceback: null,
      exception_text: "x",
      traceback_text: "",
      thread: 1,
      startstops: [],
      ...stimulus,
    }],
    [
      { op: "add-keys", keys: ["inc-1"], ...stimulus },
      { op: "release-worker-data", key: "inc-1", ...stimulus },
    ],
    [
      { op: "reschedule", key: "inc-1", ...stimulus },
      { op: "request-refresh-who-has", keys: ["inc-1"], ...stimulus },
    ],
    [{ op: "reschedule", key: "inc-1", run_id: 1, skipped: [0], ...stimulus }],
    [{ op: "fetch-failed", worker: "tcp://127.0.0.1:1", keys: ["inc-1"], reason: "nobody", ...stimulus }],
    [{ op: "check-data", keys: ["inc-1", "unknown"], ...stimulus }],
    [
      {
        op: "pending-work",
        program: "Client-fuzz",
        pending: { kind: "write", description: "fetch" },
        lost: "why",
      },
      { op: "rows-counted", key: "inc-1", run: "a", seconds: 1, steps: [{ name: "f", done: 2, failed: 1 }] },
      { op: "permits-used", key: "inc-1", run: "a", asked: 4, granted: 3, started: 2, ended: 1 },
      { op: "retry-after", key: "inc-1", seconds: 1.5 },
    ],
    [{
      op: "task-output",
      program: "Client-fuzz",
      dropped: 2,
      lines: [{ time: 1, key: "inc-1", attempt: 1, level: "info", text: "a" }],
    }, {
      op: "program-output",
      job: "0123abcd",
      first: 2,
      lines: [{ time: 1, key: null, attempt: 1, level: "error", text: "a" }],
    }],
    [{ op: "worker-status-change", status: "paused", ...stimulus }, { op: "keep-alive" }],
    [
      { op: "worker-threads", nthreads: 1, ...stimulus },
      { op: "recall-tasks", keys: ["inc-1"], ...stimulus },
    ],
    [{ op: "steal-request", key: "inc-1", ...stimulus }, { op: "cancel-compute", key: "inc-1", ...stimulus }],
    [{
      op: "compute-task",
      key: "inc-1",
      run_id: 1,
      priority: [0, 1, 2],
      who_has: { "inc-0": ["tcp://127.0.0.1:1"] },
      nbytes: { "inc-0": 8 },
      run_spec: ["aa", args, [["inc-0", 0]]],
      resource_restrictions: null,
      actor: false,
      annotations: {},
      span_id: null,
      ...stimulus,
    }, {
      op: "compute-task",
      key: "inc-2",
      run_id: 2,
      priority: [0, 1, 3],
      inputs: [["inc-0", 8, ["tcp://127.0.0.1:1"]]],
      run_spec: ["aa", args, [["inc-0", 0]], [Uint8Array.of(0x91, 1), [[1, 1]]]],
      annotations: {},
      span_id: null,
      ...stimulus,
    }],
    [
      { op: "register-functions", functions: [["aa", new Uint8Array([1])]] },
      { op: "free-functions", functions: [HASHES[0]] },
      { op: "tell-console", wanted: true },
    ],
    [{ op: "permits-granted", key: "inc-1", run: "a", granted: 2 }],
    [{ op: "keep-results", results: [["inc-0", new Uint8Array([1])]], ...stimulus }],
    [
      { op: "free-keys", keys: ["inc-1"], ...stimulus },
      { op: "remove-replicas", keys: ["inc-1"], ...stimulus },
    ],
    [{ op: "acquire-replicas", who_has: { a: ["tcp://127.0.0.1:1"] }, nbytes: { a: 1 }, ...stimulus }],
    [
      { op: "refresh-who-has", who_has: { a: [] }, ...stimulus },
      { op: "remove-worker", worker: "tcp://h:1", ...stimulus },
    ],
    [
      { op: "heard", number: 3 },
      {
        op: "key-in-memory",
        key: "inc-1",
        type: null,
        workers: ["tcp://127.0.0.1:1"],
        result: new Uint8Array([1]),
      },
    ],
    [{ op: "lost-data", key: "inc-1" }, { op: "cancelled-keys", keys: ["inc-1"], reason: "r", msg: null }],
    [{ op: "key-finished", key: "inc-1" }, { op: "check-reads", run_id: 1, keys: ["inc-1"] }],
    [{ op: "locate-positions", positions: ["0123456789abcdef:1:20"] }],
    [{ op: "still-wanted", status: "error", keys: ["inc-1"] }, { op: "resumed" }],
    [{
      op: "pending-work",
      program: "Client-fuzz",
      pending: { kind: "write", description: "fetch" },
      lost: "why",
    }],
    [{ op: "job-cancelled", reason: "its job was cancelled" }, { op: "exit-code", code: 1 }],
    [{ op: "durable", number: 3 }, { op: "durable", number: 4, failure: "the disk is full" }],
    [{ op: "uncommitted", key: "inc-1", epoch: 1 }, { op: "durable", number: 4, epoch: 2 }],
    [
      { op: "still-held", keys: ["inc-0"] },
      { op: "still-assigned", runs: [["inc-1", 1]] },
      { op: "rejoined", frees: 7, programs: ["Client-fuzz"] },
    ],
    [{ op: "program-joined", program: "Client-fuzz" }, { op: "program-left", program: "Client-fuzz" }],
    { ...registration("tcp://127.0.0.1:9", "fuzz"), metrics: METRICS, rejoin: true },
    { op: "queue_get", name: "fuzz", timeout: 0.01, batch: false, request_id: ["Client-fuzz", 0, 1] },
    { op: "register-client", client: "Client-fuzz", versions: { host: {}, packages: {} }, reply: false },
    {
      op: "register-client",
      client: "Client-fuzz",
      versions: { host: {}, packages: {} },
      reply: false,
      reconnect: 1,
      session: "a secret",
    },
    registration("tcp://127.0.0.1:9", "fuzz"),
    {
      op: "heartbeat_worker",
      address: "tcp://127.0.0.1:9",
      now: 0,
      metrics: METRICS,
      executing: {},
      extensions: {},
    },
    [{
      op: "update-graph",
      groups: [
        {
          function: HASHES[1],
          tasks: [
            ["inc-3", args, [["inc-4", 0]]],
            ["inc-4", args, [["inc-5", 0], ["inc-1", 1]]],
            ["inc-5", args, []],
          ],
        },
        { function: HASHES[0], tasks: [["inc-6", args, [["inc-7", 0]]], ["inc-7", args, [["inc-6", 0]]]] },
      ],
      functions: [[HASHES[1], BODIES[1]]],
      annotations: {
        workers: ["fuzz"],
        allow_other_workers: true,
        retries: 1,
        retry_policy: { delay: 1, factor: 2, max_delay: 60, jitter: 0.5, errors: ["TypeError"] },
      },
      fifo_timeout: 60,
    }],
    [{
      op: "update-data",
      who_has: { "inc-8": ["tcp://127.0.0.1:8"] },
      nbytes: { "inc-8": 8 },
      client: "Client-fuzz",
    }],
    [
      { op: "long-running", key: "inc-1", run_id: 1, compute_duration: 0.5, ...stimulus },
      { op: "log-event", topic: "x", msg: {} },
    ],
    { op: "identity", n_workers: -1 },
    { op: "ncores", workers: null },
    { op: "processing", workers: ["tcp://127.0.0.1:8"] },
    { op: "get_task_prefix_states" },
    { op: "list_jobs", offset: 0, limit: 10, state: "running" },
    { op: "get_job", job: "unnamed" },
    { op: "get_job_output", job: "unnamed", from: 1, key: "inc-1", last: 2, timeout: 0 },
    { op: "profile_tasks", seconds: 0.001, key: "inc-1", workers: null },
    { op: "report_exit", job: "unnamed", code: 1 },
    { op: "cancel_job", job: "unnamed" },
    { op: "dashboard", target: "/dashboard/task.json?key=inc-1" },
    { op: "explain", keys: ["inc-1"] },
    { op: "similar_keys", text: "inc" },
    { op: "get_call", key: "inc-1", to_run: true },
    { op: "get_kept_call", job: "unnamed", key: "inc-1", after: 0, to_run: true },
    { op: "explain_failure", key: "inc-1" },
    { op: "unfinished_tasks", keys: ["inc-1"] },
    { op: "wanted_by_others", keys: ["inc-1"], client: "Client-fuzz" },
    { op: "performance" },
    { op: "links" },
    { op: "retry", keys: ["inc-1"], client: "Client-fuzz" },
    { op: "actor_execute", worker: "tcp://127.0.0.1:1", actor: "inc-1", calls: [new Uint8Array([0x90])] },
    {
      op: "scatter",
      data: { "inc-9": serializeValue([1]) },
      client: "Client-fuzz",
      broadcast: true,
      timeout: 0.01,
    },
    { op: "update_data", data: { "inc-9": serializeValue(new Date(0)) }, client: "Client-fuzz" },
    { op: "keys" },
    { op: "ping" },
    { op: "actor_execute", actor: "inc-1", calls: [new Uint8Array([0x90])] },
    { op: "run", body: new Uint8Array([0x80]), args: new Uint8Array([0x90]) },
    { op: "plugin-add", name: "p", plugin: new Uint8Array([0x81]) },
    { op: "plugin-remove", name: "p" },
    { op: "plugin_add", name: "p", plugin: new Uint8Array([0x81]) },
    { op: "plugin_remove", name: "p" },
    { op: "kill", timeout: 0, reason: "r" },
    { op: "instantiate" },
    { op: "close_gracefully", reason: "r" },
    { op: "call_stack", keys: ["inc-1"] },
    { op: "versions" },
    { op: "get_monitor_info", recent: true, start: 3 },
    { op: "profile", start: 0, key: "inc" },
    { op: "benchmark_network", address: "tcp://127.0.0.1:9", duration: 0 },
    { op: "benchmark_memory", duration: 0 },
    { op: "benchmark_disk", duration: 0 },
    { op: "sample_tasks", seconds: 0.001, key: "inc-1" },
    { op: "wait_for_workers", n: 1, timeout: 0.01 },
    { op: "client_pulse", client: "Client-fuzz", secret: "s" },
    { op: "retire_workers", names: ["nobody"], close_workers: false, remove: true, ...stimulus },
    { op: "terminate" },
    { op: "close" },
    [{ op: "close", reason: "r" }, { op: "stream-closed" }],
    [{ op: "task-retried", key: "inc-1" }, { op: "adjust-heartbeat-interval", interval: 5 }],
    { op: "restart", timeout: 0, wait_for_workers: false },
    { op: "outer_hosts" },
    {
      op: "open_tunnel",
      address: "tcp://a.2bb80d537b1da3e3.relay.invalid:9",
      secret: "secret",
      reply: false,
    },
    { op: "relay", address: "tcp://a.2bb80d537b1da3e3.relay.invalid:9", reply: false },
    [{ op: "open-tunnel", secret: "secret" }],
    // No machine has this directory, so nothing is started.
    { op: "submit_job", submission: "s", name: "n", ...NO_PROGRAM },
    { op: "start_job", ticket: { id: "0123abcd", secret: "s" }, ...NO_PROGRAM },
    { op: "check_job", cwd: NO_PROGRAM.cwd, variables: ["DAY"] },
    [{ op: "job-programs", programs: [["0123abcd", null], ["4567abcd", 1]] }],
    [{ op: "end-job-program", job: "0123abcd" }],
    { op: "join_cluster", request: { publicKey: new Uint8Array(91), proof: new Uint8Array(64) } },
    { op: "get_trust" },
    { op: "renew_certificate", request: { publicKey: new Uint8Array(91), proof: new Uint8Array(64) } },
    { op: "list_tokens" },
    { op: "worker_settings" },
    { op: "revoke", kind: "worker", name: "nobody" },
    [{ op: "trust-changed", trust: { revoked: [], crls: [] } }],
    { op: "list_files", paths: ["no-such-file"], directory: "/", detail: "files", process: "p", workers: [] },
    { op: "register_nanny", address: "tcp://127.0.0.1:9", extra: {} },
    { op: "unregister", address: "tcp://127.0.0.1:9", ...stimulus },
    { status: "OK", data: { a: serializeValue(oddities()), b: compressed() } },
    { op: "who_has", keys: ["inc-1"] },
    { op: "has_what", workers: null },
    { op: "gather", keys: ["inc-1"], who_has: { "inc-1": ["tcp://127.0.0.1:8"] } },
    { op: "free_keys", keys: ["inc-1"], ...stimulus },
    { op: "get_data", keys: ["inc-1"], who: null },
    { status: "OK", data: { a: serializeValue(new Map([[1, new Float64Array(3)]])) } },
    { status: "OK", data: { a: serializeValue(table()) } },
    {
      status: "OK",
      data: { a: new Serialized({ serializer: "pickle" }, [new Uint8Array([0x80, 4, 0x4e, 0x2e])]) },
    },
  ];
}

/** A value with each part that columns can have. */
function table(): unknown[] {
  const odd = [
    { at: new Date(0), tags: ["a", 1.5, null], place: { x: 0.5, y: 300, z: true } },
    "text",
    undefined,
  ];
  return [...Array.from({ length: 256 }, (_, i) => ({ id: i, name: i % 2 === 0 ? "even" : "odd" })), ...odd];
}
