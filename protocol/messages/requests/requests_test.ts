// Tests each request of each role: how the server parses its fields, and how the caller parses the reply.
import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { Pickled } from "../../msgpack/serialized.ts";
import { serializeValue } from "../../values/serialize.ts";
import {
  ABSENT,
  always,
  ANYTHING,
  assertFields,
  BOOLEAN,
  type FieldKind,
  type Fields,
  flag,
  HOLDERS,
  INTEGER,
  KEY,
  KEYED,
  KEYS,
  kind,
  long,
  NAME,
  NAMES,
  NUMBER,
  or,
  orElse,
  same,
  SECONDS,
  STATUS,
  WHOLE,
} from "../../../tests/support/protocol/fields.ts";
import { fromBase64 } from "../../../tests/support/protocol/vectors.ts";
import { MessageError } from "../types/field_validators.ts";
import { NANNY_OPERATIONS } from "./nanny_operations.ts";
import { isUnimplemented, type OperationTable, type ServedBy } from "../types/operation_table.ts";
import { SCHEDULER_OPERATIONS } from "./scheduler_operations.ts";
import { WORKER_OPERATIONS } from "./worker_operations.ts";

const S = SCHEDULER_OPERATIONS;
const W = WORKER_OPERATIONS;
const VALUE = serializeValue(1);
const PICKLE = Uint8Array.of(0x80, 4, 0x4e, 0x2e);

/** Fields that only some operations have. */
const VALUES = kind(
  [...same({ x: VALUE }, {}), [new Map([["x", VALUE]]), { x: VALUE }]],
  [ABSENT, null, 1, []],
);
const VERSIONS = kind([
  ...same({ host: { os: "linux" }, packages: { python: "3.12" } }),
  ...[ABSENT, 5, { host: 5 }].map((odd) => [odd, { host: {}, packages: {} }] as const),
]);
const LIST_FILES = {
  paths: kind(same(["/data/*"], []), [ABSENT, "/data", [1]]),
  directory: kind(same("/"), [ABSENT, 1]),
  detail: kind(same("digest", "files", "contents", "folders"), [ABSENT, "all"]),
  process: NAME,
};
const JOB = { id: "0123abcd", tasks: {} };
const CWD = kind(same("/home"), [ABSENT, 1]);
const JOB_LAUNCH = {
  program: kind(same(new Uint8Array(1)), [ABSENT, "main.ts"]),
  args: kind(same(["--day", ""], []), [ABSENT, "a", [1]]),
  env: kind(same({ DAY_1: "" }, {}), [ABSENT, { DAY: 1 }, { "AWS_*": "" }, { "A,B": "" }]),
  cwd: CWD,
  time_zone: or(undefined, kind(same("Asia/Tokyo", "Etc/GMT+3"), [":/etc/passwd", 9])),
};
const KEY_AND_PROOF = { publicKey: new Uint8Array(91), proof: new Uint8Array(64) };
const JOINED = { certificates: { worker: "PEM", client: null }, trust: { revoked: [] } };
const CERTIFICATE_REQUEST = [
  {
    request: kind(same(KEY_AND_PROOF), [
      ABSENT,
      { ...KEY_AND_PROOF, proof: "text" },
      { ...KEY_AND_PROOF, publicKey: new Uint8Array(2049) },
      { ...KEY_AND_PROOF, role: "client" },
    ]),
  },
  kind(same(JOINED), [null, { ...JOINED, trust: null }, { ...JOINED, certificates: { worker: "PEM" } }]),
] as const;
const REVOKED = { id: "token-1", workers: ["a"], saved_in: ["journal"], unsaved: null };
const BANDWIDTH = { total: 1, workers: {}, types: {} };
const METRICS = kind(same({ bandwidth: BANDWIDTH }), [ABSENT, 1, {}, { bandwidth: 5 }]);
const TOKEN = kind(
  [["u", "u"], [Uint8Array.of(1, 255), "01ff"], [new Uint8Array(64), "00".repeat(64)]],
  [ABSENT, 1, long(1001), new Uint8Array(65)],
);
const TOPICS = kind(
  [...same(["t", "u"], new Array(1000).fill("t")), ["t", ["t"]], [new Set(["t"]), ["t"]]],
  [ABSENT, null, ["t", 1], new Array(1001).fill("t")],
);
const SHARED = { name: KEY, timeout: SECONDS, key: or(null, KEY), data: ANYTHING };
/** The runtime of a plugin. */
const RUNTIME = kind([["deno", "deno"], ["python", "python"], [ABSENT, "python"], [5, "python"]]);
const PLUGIN = kind(
  [[PICKLE, PICKLE], [new Pickled({ "pickled-obj": PICKLE }, []), PICKLE]],
  [ABSENT, "text", new Pickled({}, [])],
);
/** Timeout of a restart in seconds; null for no limit. */
const PATIENCE = kind([...same(1.5, 0, null), [-1, 0], [Infinity, null], [ABSENT, 30]], ["1", NaN]);
const ON_ERROR = or("raise", kind(same("raise", "return", "return_pickle", "ignore"), ["shrug", 1]));
/** A request that is forwarded to workers. */
const REQUEST = kind(same({ op: "identity", more: 1 }), [ABSENT, null, {}, { op: 1 }]);
const EXCLUDE = kind([...same(["tasks"]), [new Set(["tasks", 1]), ["tasks"]], [ABSENT, []]]);
const NULLABLE = or(null, NUMBER);
const MOMENT = kind([[1.5, { at: 1.5 }], ["5 s", { ago: 5 }], [ABSENT, null]], [true, "soon", NaN]);
const CANT_FEED = {
  kind: "refused",
  reason:
    "This scheduler runs no Python: it can feed Dask's own progress bars and event streams, and not this " +
    "function",
};
const PROFILED = {
  start: kind([[1.5, 1.5], [ABSENT, null], ["1", null]]),
  stop: kind([[2.5, 2.5], [ABSENT, null], ["1", null]]),
  key: orElse(null, NAME),
};
const DURATION = kind([[0, 0], ["200 ms", 0.2], [99, 2], [ABSENT, 0.1]], [true, "soon"]);
const SAMPLING = {
  seconds: kind(same(0.5, 300), [ABSENT, 0, 301, NaN, "1"]),
  key: kind([["a", "a"], [ABSENT, null], [null, null]], [1]),
};
const CALL = { parent: -1, name: "f", url: "", line: 1, column: 1, self: 5, lines: [[2, 5]] };
const SAMPLED = kind(same({ calls: [CALL, { ...CALL, parent: 0 }], notes: ["n"] }), [
  null,
  { calls: [{ ...CALL, parent: 0 }], notes: [] },
  { calls: [{ ...CALL, self: Infinity }], notes: [] },
]);
const UNSUPPORTED = kind([[ABSENT, ABSENT], [null, ABSENT]], ["x"]);

/** Replies. */
const NOTHING = kind([["whatever", null]]);
const ADDED = kind(same({ status: "OK" }, { status: "error", exception: VALUE }), [null, {}, "OK"]);
const UNREAD = kind(same({ a: 1 }, "text", null));
/** The contents of variables and queues. */
const RECORDS = [{ type: "msgpack", value: null }, { type: "Future", value: "x", state: "memory" }] as const;
const NO_RECORDS = [null, "x", {}, { type: "Future", value: null }];
const TRUTH = kind([...same(true, false), ["true", false]]);
const COUNT = kind(same(3, 0.5));
const TEXT = kind(same("OK"), [null, 1]);
const KEY_LIST = kind(same(["x"], []), [null, "x", {}, [null]]);
const HOLDERS_BY_KEY = kind(same({ x: ["a", "b"] }, { x: [] }, {}), [null, [], { x: "a" }, { x: [null] }]);
/** Python's key `("x", 0)`. */
const X0 = '\u0001["x",0]';
const STORY = kind([...same([["x", "a", "b"]], []), [[[["x", 0], "a"]], [[X0, "a"]]]], [null, [1], [[]]]);
const EXPLANATIONS = kind(
  [
    ...same([{ key: "x", blockers: [] }], []),
    [[{ key: ["x", 0], blockers: [{ key: ["x", 0] }] }], [{ key: X0, blockers: [{ key: X0 }] }]],
  ],
  [null, [{ key: "x" }], [{ key: "x", blockers: [{}] }]],
);
const KEYS_BY_WORKER = kind(same({ a: ["x", "y"] }, { a: [] }, {}), [null, [], { a: "x" }, { a: [null] }]);
const NUMBERS = kind(same({ a: 1 }, {}), [null, { a: "1" }]);
const RELAY_REPLY = kind(same({}, { error: "e" }, { unavailable: "u" }), [
  null,
  { error: 1 },
  { unavailable: 1 },
]);
const LINKS = kind(same([], [{ peer: "a" }]), [null, {}, ["a"]]);

/** Fields of each request of a role, and its reply. The compiler reports those that are missing. */
type Rows<Table> = Readonly<Record<ServedBy<Table>, readonly [fields: Fields, reply: FieldKind]>>;

const GET_DATA = [
  {
    keys: KEYS,
    who: orElse(null, NAME),
    serializers: or(ABSENT, kind(same(["dask", "pickle"]), [[{}]])),
  },
  kind(same({ status: "busy" }, { status: "OK", data: {} }), [
    null,
    { status: "OK" },
    { data: {} },
    { status: "OK", data: [] },
  ]),
] as const;

const SCHEDULER: Rows<typeof SCHEDULER_OPERATIONS> = {
  // Membership
  "register-client": [
    {
      client: NAME,
      versions: VERSIONS,
      reply: always(false),
      reconnect: or(ABSENT, kind(same(0, 1.5, Infinity), ["1", -1, NaN])),
      journal_reconnect: or(ABSENT, kind(same(0, 1.5, Infinity), ["1", -1, NaN])),
      session: or(ABSENT, NAME),
      task: or(ABSENT, KEY),
      job_name: or(ABSENT, NAME),
    },
    kind(same([{ op: "stream-start" }], [{ op: "stream-start", warning: "w", error: "e", pulse: "p" }]), [
      null,
      [],
      { op: "stream-start" },
      [{ op: "stream" }],
      [{ op: "stream-start", error: 1 }],
      [{ op: "stream-start", warning: 1 }],
      [{ op: "stream-start", pulse: 1 }],
      [{ op: "stream-start", session: 1 }],
      [{ op: "stream-start", heard: "1" }],
    ]),
  ],
  client_pulse: [{ client: NAME, secret: NAME, ends: flag(false) }, NOTHING],
  "register-worker": [
    {
      address: NAME,
      status: STATUS,
      nthreads: kind(same(2, 1, 65_536), [ABSENT, "2", 0, 1.5, 65_537]),
      name: kind(same("w"), [ABSENT, null, long(1001)]),
      now: NUMBER,
      resources: kind([...same({ gpu: 1 }), [{ gpu: "1" }, {}]], [ABSENT, 1]),
      memory_limit: NULLABLE,
      local_directory: orElse("", NAME),
      services: kind([...same({ web: 80 }), [ABSENT, {}], [5, {}]]),
      nanny: orElse(null, NAME),
      pid: kind([[7, 7], [ABSENT, 0], ["7", 0]]),
      versions: VERSIONS,
      metrics: METRICS,
      extra: kind([...same({ runtime: "deno" }), [ABSENT, {}], [{ deep: {} }, {}]]),
      stimulus_id: orElse("", NAME),
      server_id: orElse("", NAME),
      reply: always(false),
    },
    kind(
      same({ status: "OK", time: 1, "heartbeat-interval": 1 }, { status: "error", message: "m", time: 1 }),
      [
        null,
        "OK",
        {},
        { status: "no" },
        { status: "error", message: 1 },
        { status: "OK", "heartbeat-interval": "1" },
      ],
    ),
  ],
  open_tunnel: [{ address: NAME, secret: NAME }, RELAY_REPLY],
  relay: [{ address: NAME }, RELAY_REPLY],
  outer_hosts: [{}, kind(same(["10.0.0.5"], []), [null, "x", [1]])],
  register_nanny: [
    { address: NAME },
    kind(same({ status: "OK", "nanny-plugins": {} }), [null, { status: "OK" }]),
  ],
  heartbeat_worker: [
    {
      address: NAME,
      now: kind([[2, 2], [ABSENT, 0], ["2", 0]]),
      metrics: METRICS,
      executing: kind(same({ x: 1 }, {}), [ABSENT, 1, { x: 1, y: "1" }]),
      digests: always([]),
      extensions: always({}),
    },
    kind(same({ status: "OK", "heartbeat-interval": 1 }, { status: "missing" }), [
      null,
      {},
      { status: "error" },
      { status: "OK", "heartbeat-interval": null },
    ]),
  ],
  unregister: [
    {
      address: NAME,
      stimulus_id: kind([...same("s", long(256)), [long(257), ABSENT], [1, ABSENT], [ABSENT, ABSENT]]),
    },
    NOTHING,
  ],
  retire_workers: [
    {
      workers: or(undefined, kind([...same(["a"]), [[0, "a", ["b", 1]], ["a"]], [[1], []]], ["a", 1])),
      names: or(undefined, kind([[[0, "b"], ["\u00010", "b"]]], ["a", [null]])),
      n: or(undefined, INTEGER),
      target: or(undefined, INTEGER),
      minimum: or(undefined, INTEGER),
      memory_ratio: or(undefined, kind(same(1.5), ["2"])),
      close_workers: or(undefined, BOOLEAN),
      remove: or(undefined, BOOLEAN),
      stimulus_id: or(undefined, kind([...same("s", long(256)), [long(257), undefined]], [5])),
      key: UNSUPPORTED,
      attribute: UNSUPPORTED,
    },
    kind(same({}, { a: { type: "Worker" } }), [null, { a: 1 }]),
  ],
  wait_for_workers: [
    { n: WHOLE, workers: NAMES, timeout: NULLABLE, typescript: flag(false) },
    kind(same(null, [], ["tcp://h:1"]), ["OK", [1], {}]),
  ],
  restart: [{ timeout: PATIENCE, wait_for_workers: flag(true) }, NOTHING],
  terminate: [{}, TEXT],
  close: [{}, TEXT],

  // Results
  get_data: GET_DATA,
  gather: [
    { keys: KEYS },
    kind(same({ status: "OK", data: { x: VALUE } }, { status: "error", keys: ["x"] }), [
      null,
      { status: "error" },
      { status: "error", keys: [null] },
      { status: "busy", data: {} },
    ]),
  ],
  actor_execute: [
    {
      worker: NAME,
      actor: KEY,
      calls: kind(same([], [new Uint8Array(1), VALUE]), [ABSENT, 1, [1], new Uint8Array(1)]),
    },
    kind(same({ replies: [], hasMore: true }, { replies: [{ status: "lost" }], hasMore: false }), [
      null,
      { replies: [], hasMore: 1 },
      { replies: ["lost"], hasMore: false },
    ]),
  ],
  scatter: [
    {
      data: VALUES,
      workers: NAMES,
      client: NAME,
      broadcast: kind([...same(2, true, false), [ABSENT, false], ["odd", false]]),
      timeout: or(2, NUMBER),
      typescript: flag(false),
    },
    KEY_LIST,
  ],
  update_data: [
    {
      op: kind([["update_data", "update-data"]]), // it is read as the stream's message
      who_has: HOLDERS,
      nbytes: KEYED,
      client: NAME,
      frees: or(ABSENT, kind(same({ a: 1 }), [5, { a: 1, b: 1.5 }])),
      number: or(ABSENT, INTEGER),
    },
    NOTHING,
  ],
  retry: [{ keys: KEYS, client: orElse(ABSENT, NAME), ticket: orElse(ABSENT, NAME) }, KEY_LIST],
  who_has: [{ keys: or(null, KEYS) }, HOLDERS_BY_KEY],
  has_what: [{ workers: NAMES }, KEYS_BY_WORKER],

  // Queries
  identity: [
    { n_workers: or(ABSENT, NUMBER) },
    kind(same({ type: "Scheduler", workers: {} }), [
      null,
      {},
      { type: "Worker", workers: {} },
      { type: "Scheduler" },
    ]),
  ],
  links: [{}, LINKS],
  ncores: [{ workers: NAMES }, NUMBERS],
  ncores_running: [{ workers: NAMES }, UNREAD],
  processing: [{ workers: NAMES }, KEYS_BY_WORKER],
  dashboard: [
    { target: TEXT },
    kind(same({ status: 200, type: "text/plain", body: "ok" }), [
      null,
      { status: 200 },
      { type: "", body: "" },
    ]),
  ],
  get_task_prefix_states: [
    {},
    kind(same({ inc: { memory: 1 } }), [null, { inc: 1 }, { inc: { memory: "1" } }]),
  ],
  list_jobs: [
    { offset: or(0, WHOLE), limit: or(50, WHOLE), state: or(null, kind(same("lost"), ["gone", 1])) },
    kind(same({ jobs: [JOB], total: 1 }), [null, { jobs: [1] }]),
  ],
  get_job: [{ job: NAME }, kind(same({ ...JOB, functions: [] }), [null, JOB])],
  get_job_output: [
    {
      job: NAME,
      from: or(0, WHOLE),
      key: or(null, TEXT),
      last: or(null, WHOLE),
      timeout: or(0, kind(same(1.5), [[1]])),
    },
    kind(same({ lines: [], next: 0 }), [null, { lines: [] }]),
  ],
  get_kept_call: [
    {
      job: NAME,
      key: or(null, TEXT),
      after: or(0, WHOLE),
      to_run: kind([...same(true, false), [undefined, true]]),
    },
    kind(same(null), [1, { number: 1 }]),
  ],
  cancel_job: [{ job: NAME }, kind(same(JOB), [null, { id: "1" }])],
  report_exit: [{ job: NAME, code: kind(same(1), [1.5, "1", null]) }, NOTHING],
  get_error_cause: [{ keys: KEYS }, UNREAD],
  get_runspec: [{ key: KEY }, UNREAD],
  get_story: [{ keys_or_stimuli: KEYS }, STORY],
  get_task_status: [{ keys: KEYS }, UNREAD],
  explain: [{ keys: KEYS }, EXPLANATIONS],
  unfinished_tasks: [
    { keys: or(null, KEYS) },
    kind(same(null, { count: 1, unrunnable: 0, examples: [{ key: "x" }], workers: ["a"] }), [[], {
      count: 1,
    }]),
  ],
  wanted_by_others: [{ keys: KEYS, client: NAME }, KEY_LIST],
  get_call: [
    { key: KEY, to_run: kind([...same(true, false), [undefined, true]]) },
    kind(same({ code: "NO_REPLAY", key: "x", reason: "why" }), [null, { key: "x" }, { key: "x", code: "" }]),
  ],
  explain_failure: [{ key: KEY }, kind(same(null, { key: "x", error: "Error" }), [{ key: "x" }, "x"])],
  similar_keys: [{ text: NAME }, KEY_LIST],
  performance: [{}, UNREAD],
  nbytes: [{ keys: or(null, KEYS), summary: flag(true) }, UNREAD],
  check_idle: [{}, UNREAD],
  workers_to_close: [
    {
      n: or(undefined, NUMBER),
      target: or(undefined, NUMBER),
      minimum: or(undefined, NUMBER),
      memory_ratio: or(undefined, NUMBER),
      attribute: kind([["name", "name"], ["host", "address"], [ABSENT, "address"]]),
    },
    UNREAD,
  ],
  adaptive_target: [{ target_duration: SECONDS }, COUNT],
  dump_state: [{ exclude: EXCLUDE }, kind(same({ tasks: {} }), [null, []])],

  // Diagnostics
  get_task_stream: [
    { start: MOMENT, stop: MOMENT, count: NULLABLE, start_index: NULLABLE, stop_index: NULLABLE },
    kind([...same([{ key: "x", nbytes: 1 }], []), [[{ key: ["x", 0] }], [{ key: X0 }]]], [null, [1], [{}]]),
  ],
  get_task_stream_index: [{}, COUNT],
  start_task_metadata: [{ name: NAME }, NOTHING],
  stop_task_metadata: [{ name: orElse("", NAME) }, UNREAD],
  memory_sampler_start: [
    {
      client: NAME,
      measure: or("process", kind(same("managed", "optimistic"), ["_private", 1])),
      interval: SECONDS,
    },
    kind(same("memory-sampler-0")),
  ],
  memory_sampler_stop: [{ key: NAME }, UNREAD],
  feed: [
    {
      setup: kind([
        [
          fromBase64(
            "gAWVNwAAAAAAAACMI2Rpc3RyaWJ1dGVkLmRpYWdub3N0aWNzLmV2ZW50c3RyZWFtlIwLRXZlbnRTdHJlYW2Uk5Qu",
          ),
          {
            kind: "events",
          },
        ],
        [ABSENT, CANT_FEED],
        ["text", CANT_FEED],
      ]),
      interval: kind([[0.5, 0.5], ["20ms", 0.02], [ABSENT, 1]], [true, "soon"]),
    },
    UNREAD,
  ],
  subscribe_worker_status: [
    {},
    kind(same({ type: "Scheduler", workers: {} }), [null, { type: "Scheduler" }]),
  ],

  // Dask's operations that user code does not need
  connection_stream: [{}, NOTHING],
  echo: [{ data: ANYTHING }, UNREAD],
  add_keys: [{ worker: NAME, keys: KEYS }, TEXT],
  performance_report: [{}, NOTHING],
  run_function: [{}, NOTHING],

  // Coordination
  semaphore_register: [{ name: KEY, max_leases: WHOLE, lease_timeout: SECONDS }, NOTHING],
  semaphore_acquire: [
    { name: KEY, lease_id: NAME, timeout: SECONDS },
    kind([[3, 3], [true, true], ["x", false]]),
  ],
  semaphore_release: [{ name: KEY, lease_id: NAME }, NOTHING],
  semaphore_refresh_leases: [{ name: KEY, lease_ids: kind([[["a", 1], ["a"]]], [ABSENT, "a"]) }, TRUTH],
  semaphore_value: [{ name: KEY }, COUNT],
  semaphore_close: [{ name: KEY }, NOTHING],
  multi_lock_acquire: [{ locks: KEYS, id: NAME, timeout: SECONDS, num_locks: NUMBER }, TRUTH],
  multi_lock_release: [{ id: NAME }, NOTHING],
  event_wait: [{ name: KEY, timeout: SECONDS }, TRUTH],
  event_set: [{ name: KEY }, NOTHING],
  event_clear: [{ name: KEY }, NOTHING],
  event_is_set: [{ name: KEY }, TRUTH],
  variable_set: [SHARED, NOTHING],
  variable_get: [{ name: KEY, timeout: SECONDS, client: NAME }, kind(same(...RECORDS), NO_RECORDS)],
  queue_create: [{ name: KEY, maxsize: or(0, NUMBER) }, NOTHING],
  queue_put: [SHARED, NOTHING],
  queue_get: [
    { name: KEY, timeout: SECONDS, batch: kind([...same(true, false, 3), [ABSENT, false]], [-2, 1.5]) },
    kind(same(...RECORDS, [], RECORDS), [...NO_RECORDS, [null]]),
  ],
  queue_qsize: [{ name: KEY }, COUNT],
  publish_wait_flush: [{ uid: TOKEN }, NOTHING],
  publish_put: [
    {
      names: kind(same(["d"]), [ABSENT, null, [null]]),
      keys: kind(same([["x"]], [[]]), [ABSENT, 1]),
      data: kind(same([{ a: 1 }]), [ABSENT, 1]),
      override: flag(false),
      uid: TOKEN,
      client: NAME,
    },
    NOTHING,
  ],
  publish_delete: [{ names: KEYS, uid: TOKEN, client: NAME }, NOTHING],
  publish_get: [{ names: KEYS }, UNREAD],
  publish_list: [{}, KEY_LIST],
  set_metadata: [{ keys: KEYS, value: ANYTHING }, NOTHING],
  get_metadata: [{
    keys: KEYS,
    default: kind([[1, 1], [ABSENT, undefined]]),
    boxed: kind([[true, true], [false, ABSENT], [ABSENT, ABSENT]]),
  }, UNREAD],
  log_event: [{ topic: TOPICS, msg: ANYTHING }, NOTHING],
  events: [{ topic: or(null, NAME) }, UNREAD],

  // Placement of tasks and results
  replicate: [{ keys: KEYS, n: NULLABLE, workers: NAMES, delete: flag(true) }, UNREAD],
  rebalance: [{ keys: or(null, KEYS), workers: NAMES }, UNREAD],
  amm_handler: [{ method: kind(same("start", "stop", "run_once", "running"), [ABSENT, "end"]) }, UNREAD],
  set_resources: [
    { worker: NAME, resources: or({}, kind(same({ gpu: 1 }), [5, { gpu: "1" }])) },
    kind(same("OK")),
  ],
  set_restrictions: [
    { worker: kind([[{ x: ["a"], y: null }, new Map([["x", ["a"]], ["y", null]])]], [ABSENT, { x: [{}] }]) },
    NOTHING,
  ],
  shuffle_get: [{ id: NAME, worker: NAME }, UNREAD],
  shuffle_get_or_create: [{ shuffle_id: NAME, key: KEY, worker: NAME }, UNREAD],
  shuffle_restrict_task: [{ id: NAME, run_id: NUMBER, key: KEY, worker: NAME }, UNREAD],
  shuffle_barrier: [{ id: NAME, run_id: NUMBER, consistent: flag(true) }, NOTHING],

  join_cluster: CERTIFICATE_REQUEST,
  renew_certificate: CERTIFICATE_REQUEST,
  get_trust: [
    {},
    kind(same({ revoked: [] }, { revoked: ["1f"], roots: ["PEM"] }), [null, { revoked: [], roots: "PEM" }]),
  ],
  worker_settings: [{}, kind(same("{}"), [null, 1])],
  list_tokens: [
    {},
    kind(same({ tokens: [], revoked: [{ id: "1f" }] }), [null, { tokens: [{}], revoked: [] }]),
  ],
  revoke: [
    { kind: kind(same("worker", "token"), [ABSENT, "issuer"]), name: NAME },
    kind(same(REVOKED, { ...REVOKED, saved_in: [], unsaved: "why" }), [null, { ...REVOKED, workers: 1 }]),
  ],

  submit_job: [{
    ...JOB_LAUNCH,
    submission: NAME,
    name: NAME,
    keep: or(undefined, kind(same(1.5), [[1]])),
    main: or(undefined, NAME),
  }, kind(same("0123abcd"), [null, 1])],

  // Fan-out requests to workers and nannies
  broadcast: [{ msg: REQUEST, workers: NAMES, hosts: NAMES, nanny: flag(false), on_error: ON_ERROR }, UNREAD],
  list_files: [{ ...LIST_FILES, workers: EXCLUDE }, UNREAD],
  proxy: [{ msg: REQUEST, worker: NAME }, UNREAD],
  versions: [{ packages: EXCLUDE }, UNREAD],
  worker_logs: [{ n: NULLABLE, workers: NAMES, nanny: flag(false) }, UNREAD],
  logs: [{ n: NULLABLE }, UNREAD],
  get_logs: [{ n: NULLABLE }, UNREAD],
  call_stack: [
    { keys: or(null, KEYS) },
    kind(
      [...same({}, { a: { x: ["f"] } }), [{ a: new Map([[["x", 0], ["f"]]]) }, { a: { [X0]: ["f"] } }]],
      [null, { a: null }],
    ),
  ],
  profile: [
    {
      ...PROFILED,
      workers: NAMES,
      server: flag(false),
      scheduler: flag(false),
      merge_workers: flag(true),
    },
    UNREAD,
  ],
  profile_tasks: [{ ...SAMPLING, workers: NAMES }, SAMPLED],
  benchmark_hardware: [{}, UNREAD],
  get_cluster_state: [{ exclude: EXCLUDE }, UNREAD],
  dump_cluster_state_to_url: [
    {
      url: NAME,
      exclude: EXCLUDE,
      format: orElse("msgpack", kind(same("yaml"), [ABSENT, 1])),
    },
    NOTHING,
  ],
  restart_workers: [
    { workers: NAMES, timeout: PATIENCE, wait_for_workers: flag(true), on_error: ON_ERROR },
    UNREAD,
  ],
  register_worker_plugin: [{ plugin: PLUGIN, name: NAME, idempotent: flag(false), runtime: RUNTIME }, UNREAD],
  unregister_worker_plugin: [{ name: NAME, runtime: RUNTIME }, UNREAD],
  register_nanny_plugin: [{ plugin: PLUGIN, name: NAME, idempotent: flag(false), runtime: RUNTIME }, UNREAD],
  unregister_nanny_plugin: [{ name: NAME, runtime: RUNTIME }, UNREAD],
  register_scheduler_plugin: [
    { plugin: PLUGIN, name: NAME, idempotent: flag(false), runtime: RUNTIME },
    NOTHING,
  ],
  unregister_scheduler_plugin: [{ name: NAME, runtime: RUNTIME }, NOTHING],
};

const WORKER: Rows<typeof WORKER_OPERATIONS> = {
  close: [{}, TEXT],
  echo: [{ data: ANYTHING }, UNREAD],
  get_logs: [{ n: NULLABLE }, UNREAD],
  identity: [{}, kind(same({ type: "Worker" }), [null, { type: "Scheduler" }])],
  links: [{}, LINKS],
  ping: [{}, kind(same(new Uint8Array(4)), ["pong", null])],
  keys: [{}, KEY_LIST],
  get_data: GET_DATA,
  update_data: [
    { data: VALUES },
    kind(same({ status: "OK", nbytes: { x: 1 } }, { status: "OK", nbytes: {}, frees: 2 }), [
      null,
      { status: "OK" },
      { nbytes: {} },
      { status: "OK", nbytes: { x: "1" } },
    ]),
  ],
  list_files: [LIST_FILES, UNREAD],
  check_job: [{ cwd: CWD, variables: kind(same(["DAY"], []), [ABSENT, ["A*"]]) }, kind(same(null, "no"))],
  start_job: [
    { ...JOB_LAUNCH, ticket: kind(same({ id: "a", secret: "b" }), [ABSENT, { id: "a" }]) },
    NOTHING,
  ],
  run: [
    {
      body: kind(same(new Uint8Array(1)), [ABSENT, "f"]),
      args: kind(same(new Uint8Array(1), VALUE), [ABSENT, [1]]),
    },
    UNREAD,
  ],
  actor_execute: [
    { actor: KEY, calls: kind(same([], [new Uint8Array(1), VALUE]), [ABSENT, 1, [1], new Uint8Array(1)]) },
    kind(same({ replies: [], hasMore: true }, { replies: [{ status: "lost" }], hasMore: false }), [
      null,
      { replies: [], hasMore: 1 },
      { replies: ["lost"], hasMore: false },
    ]),
  ],
  call_stack: [{ keys: or(null, KEYS) }, UNREAD],
  profile: [PROFILED, UNREAD],
  sample_tasks: [SAMPLING, SAMPLED],
  get_monitor_info: [{ start: or(0, NUMBER), recent: flag(false) }, UNREAD],
  versions: [{}, UNREAD],
  benchmark_disk: [{ duration: DURATION }, UNREAD],
  benchmark_memory: [{ duration: DURATION }, UNREAD],
  benchmark_network: [{ address: NAME, duration: DURATION }, UNREAD],
  terminate: [{}, TEXT],
  "plugin-add": [{ name: NAME, plugin: PLUGIN }, ADDED],
  "plugin-remove": [{ name: NAME }, ADDED],
  gather: [{ who_has: HOLDERS }, UNREAD],
  free_keys: [{ keys: KEYS }, NOTHING],
};

/** The timeout and reason of a request to a nanny. */
const control = (op: string) => ({ timeout: PATIENCE, reason: orElse(`nanny-${op}`, NAME) });

/** Requests to a nanny. */
const NANNY: Rows<typeof NANNY_OPERATIONS> = {
  close: [{}, TEXT],
  echo: [{ data: ANYTHING }, UNREAD],
  get_logs: [{ n: NULLABLE }, kind(same([], [["INFO", "a line"]]), [null, "a line"])],
  identity: [{}, kind(same({ type: "Nanny" }), [null, { type: "Worker" }])],
  links: [{}, LINKS],
  kill: [control("kill"), NOTHING],
  instantiate: [control("instantiate"), kind(same("running"))],
  restart: [control("restart"), kind(same("OK", "timed out"))],
  terminate: [control("terminate"), TEXT],
  close_gracefully: [control("close_gracefully"), NOTHING],
  plugin_add: [{ name: NAME, plugin: PLUGIN }, ADDED],
  plugin_remove: [{ name: NAME }, ADDED],
};

const ROLES = [
  ["scheduler", S, SCHEDULER],
  ["worker", W, WORKER],
  ["nanny", NANNY_OPERATIONS, NANNY],
] as const;

for (const [role, table, rows] of ROLES) {
  for (const [op, [fields, reply]] of Object.entries(rows)) {
    const row = (table as OperationTable)[op];
    if (row === undefined || isUnimplemented(row)) throw new Error(`A ${role} has no operation ${op}`);

    Deno.test(`${op} of a ${role} parses its fields, and keeps no others`, () => {
      assertFields(op, fields, (message) => row.request({ ...message, surplus: 1 }));
    });

    Deno.test(`${op} of a ${role} has a reply that its caller can rely on`, () => {
      for (const [sent, read] of reply.read) assertEquals(row.reply(sent), read);
      for (const sent of reply.refused) {
        assertMatch(assertThrows(() => row.reply(sent), MessageError).message, /^the reply must be ./);
      }
    });
  }
}

Deno.test("Request parsers name which of many values is invalid", () => {
  const data = { x: VALUE, y: 1 };
  const where = { op: "update_data", who_has: { x: [], y: [] }, nbytes: { x: 1, y: "1" }, client: "c" };
  const cases: readonly (readonly [request: () => unknown, said: string])[] = [
    [
      () => S.scatter.request({ op: "scatter", client: "c", data }),
      `"scatter": value of "y" is not serialized`,
    ],
    [
      () => W.update_data.request({ op: "update_data", data }),
      `"update_data": value of "y" is not serialized`,
    ],
    [() => S.update_data.request(where), `size of "y" is not a number of bytes`],
  ];
  for (const [request, said] of cases) assertThrows(request, MessageError, said);
});

Deno.test("get_data is confirmed when there is data", () => {
  assertEquals(W.get_data.isConfirmed({ status: "OK", data: {} }), true);
  assertEquals(W.get_data.isConfirmed({ status: "busy" }), false);
});
