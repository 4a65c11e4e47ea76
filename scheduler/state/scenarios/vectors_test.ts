/**
 * Replays what Dask's scheduler did (`tests/vectors/scheduler-state.json`), stimulus by stimulus, and
 * compares messages, transitions and the state afterwards.
 */

import { assert, assertEquals } from "@std/assert";
import type {
  Address,
  ClientId,
  FunctionHash,
  Key,
  WorkerStatus,
} from "../../../protocol/messages/types/field_validators.ts";
import { type ComputeTask, inputsOf } from "../../../protocol/messages/streams/scheduler_to_worker.ts";
import {
  type GraphAnnotations,
  parseClientStreamMessage,
  type TaskRow,
  type UpdateGraph,
} from "../../../protocol/messages/streams/client_to_scheduler.ts";
import { parseUpdateData, type UpdateData } from "../../../protocol/messages/types/update_data.ts";
import type { CoordinationRequest } from "../../../protocol/messages/requests/coordination.ts";
import {
  parseWorkerStreamMessage,
  type WorkerStreamMessage,
} from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Runtime } from "../../../protocol/messages/types/run_spec.ts";
import { canonicalKey, rawKey } from "../../../protocol/msgpack/canonical_keys.ts";
import { type Compared, DIFFERENCES, SCENARIOS } from "../../../tools/docs/parity/scenarios.ts";
import { keySplit } from "../../../protocol/messages/types/key_split.ts";
import { METRICS } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { standardExtensions } from "../../driver/create_state_machine.ts";
import type { Effects } from "../model/effects.ts";
import type { ClientState } from "../model/records/client_state.ts";
import { registerClient } from "../handlers/client_stimuli.ts";
import { addTasks, startTasks, wantTask } from "../handlers/graph.ts";
import type { Afterwards, SchedulerMachine } from "../model/scheduler_machine.ts";
import { addWorker, removeWorker } from "../handlers/worker_membership.ts";
import { COUNT_OF_FREES } from "../model/outbox.ts";
import { occupancy, totalOccupancy } from "../placement/worker_load.ts";
import { updatePythonGraph } from "../handlers/python_graph.ts";
import { isToFetch } from "../dispatch/worker_accounting.ts";
import type { TaskPrefix } from "../model/load/task_prefix.ts";
import { State, type TaskState } from "../model/records/task_state.ts";
import type { ClientMessage } from "../model/stimulus.ts";
import { handleClient, handleStimulus, handleWorker } from "../stimuli.ts";
import { fillSlots, runTransitions } from "../transitions/transitions.ts";
import { validateMachine } from "../transitions/validate.ts";
import type { WorkerState } from "../model/records/worker_state.ts";
import { machineOf, SchedulerState } from "../scheduler_state.ts";
import type { Features } from "../features/features.ts";

type Json = Readonly<Record<string, unknown>>;

interface Step {
  readonly step: Json & { readonly do: string };
  readonly messages: readonly { readonly to: readonly [string, string]; readonly msg: Json }[];
  readonly transitions: readonly (readonly [string, string, string, Json, string])[];
  readonly after: Json & {
    readonly tasks?: readonly Json[];
    readonly workers?: Readonly<Record<string, Json>>;
  };
  readonly varies?: readonly { readonly field: Compared; readonly kind: "order" | "content" }[];
}

interface Vector {
  readonly id: string;
  readonly description: string;
  readonly config: { readonly allowed_failures?: number; readonly saturation?: string };
  readonly steps: readonly Step[];
}

/** Scenarios of what clients and workers of this package do otherwise, or not at all. */
const PYTHON_ONLY: readonly string[] = [
  "memory-error", // a client of this package does not send a known task again
  "resources",
  "generation",
  "actor",
  "steal",
  "steal-reject",
  "steal-unknown-state",
  "tuple-keys",
];

const { vectors } = JSON.parse(
  Deno.readTextFileSync(new URL("../../../tests/vectors/scheduler-state.json", import.meta.url)),
  withCanonicalKeys,
) as { readonly vectors: readonly Vector[] };

for (const vector of vectors) {
  Deno.test(`SchedulerState does as Dask for peers of Python: ${vector.id}`, () => {
    new Replay(vector, "python").run();
  });
  if (PYTHON_ONLY.includes(vector.id)) continue;
  Deno.test(`SchedulerState does as Dask for peers of this package: ${vector.id}`, () => {
    new Replay(vector, "deno").run();
  });
}

Deno.test("SchedulerState does as Dask in at least 45 of 50 recorded scenarios", () => {
  const different = vectors.filter(({ id }) => Object.hasOwn(DIFFERENCES, id));
  assertEquals([vectors.length, different.length], [SCENARIOS, Object.keys(DIFFERENCES).length]);
  assert(vectors.length - different.length >= 45);
});

/**
 * Keys that are tuples get the form that they have inside; they begin with a name, priorities with a number.
 */
function withCanonicalKeys(_name: string, value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  const { $tuple: tuple, $map: map } = value as { $tuple?: unknown[]; $map?: [string, unknown][] };
  if (typeof tuple?.[0] === "string") return canonicalKey(tuple);
  if (map?.[0]?.[0] === "$tuple") return canonicalKey(map[0][1]);
  return map === undefined ? value : Object.fromEntries(map);
}

/** Plays a recorded scenario, and compares after each step. */
class Replay {
  readonly #vector: Vector;
  readonly #runtime: Runtime;
  readonly #m: SchedulerMachine<Features>;
  #now = 1000;
  /** Fields of {@linkcode DIFFERENCES} that did differ. */
  readonly #different = new Set<Compared>();

  /** @param runtime What clients and workers are of. */
  constructor(vector: Vector, runtime: Runtime) {
    this.#vector = vector;
    this.#runtime = runtime;
    const { allowed_failures: allowedFailures, saturation } = vector.config;
    const options = {
      validate: true,
      workerQueueTime: 0, // Dask's rule for full workers, and nothing else
      // Its second branch would go to the idle worker; see `earlierThanHolder` in placement.ts.
      ...(vector.id === "diamond" && runtime === "deno" ? { stealingInterval: Infinity } : {}),
      ...(allowedFailures === undefined ? {} : { allowedFailures }),
      ...(saturation === "inf" ? { workerSaturation: Infinity } : {}),
    };
    this.#m = machineOf(new SchedulerState(options, standardExtensions(options)));
  }

  run(): void {
    for (const [index, step] of this.#vector.steps.entries()) {
      const { do: action, op = "" } = step.step;
      this.#play(step, `${this.#vector.id}, step ${index} (${action} ${op})`);
    }
    if (this.#runtime === "python") {
      assertEquals([...this.#different].sort(), DIFFERENCES[this.#vector.id]?.fields.toSorted() ?? []);
    }
  }

  #play(step: Step, where: string): void {
    const m = this.#m;
    const first = m.story.count;
    this.#settle(this.#apply(step));
    validateMachine(m);
    const transitions = m.story.since(first).map(({ key, start, finish }) => [key, start, finish]);
    const { varies = [] } = step;
    const compare = (field: Compared, actual: unknown, expected: unknown) => {
      if (varies.some((entry) => entry.field === field && entry.kind === "content")) return;
      if (DIFFERENCES[this.#vector.id]?.fields.includes(field) !== true) {
        assertEquals(actual, expected, `${field} of ${where}`);
      } else if (JSON.stringify(actual) !== JSON.stringify(expected)) {
        this.#different.add(field);
      }
    };
    compare("messages", messagesOf(m.outbox.take(), this.#runtime), expectedMessages(step, this.#runtime));
    compare("transitions", transitions.sort(), expectedTransitions(step));
    compare("after", stateOf(m, this.#runtime, step), expectedState(step));
  }

  #settle(afterwards: Afterwards): void {
    runTransitions(this.#m);
    fillSlots(this.#m);
    afterwards?.();
    this.#m.extensions.copiesChanged(this.#m); // as at the end of a batch
  }

  #apply({ step }: Step): Afterwards {
    const m = this.#m;
    const now = this.#now++;
    const fields = (untag(step["fields"] ?? {})) as Json;
    const raw = { ...fields, ...onWire(fields), op: step["op"] };
    m.begin(String(fields["stimulus_id"] ?? step["stimulus_id"] ?? step.do), now);
    switch (step.do) {
      case "add-worker":
        return this.#addWorker(step);
      case "add-client":
        return registerClient(m, { op: "add-client", ask: 0, client: step["client"] as ClientId });
      case "set-duration":
        return prefixOf(m, this.#runtime, step["prefix"]).addDuration(untag(step["duration"]) as number);
      case "update-graph":
        return this.#runtime === "python" ? submitPython(m, step) : submit(m, step);
      case "remove-worker":
        return removeWorker(m, this.#worker(step["address"], "x"), { expected: step["expected"] === true });
      case "worker-stream": {
        const ws = this.#worker(step["worker"], fields["key"]);
        if (step["op"] === "add-keys") this.#haveCopied(fields["keys"] as Key[], ws);
        return handleWorker(m, ws, parseWorkerStreamMessage(raw) as WorkerStreamMessage);
      }
      case "client-stream":
        return handleClient(m, clientOf(m, step), parseClientStreamMessage(raw) as ClientMessage);
      case "rpc":
        if (step["op"] === "update_data") {
          const message = parseUpdateData({ ...raw, op: "update-data" });
          return handleClient(m, clientOf(m, message), message);
        }
        assertEquals(step["op"], "retry");
        return handleStimulus(m, { op: "retry", ask: 0, keys: fields["keys"] as Key[] }, now);
      case "steal-balance":
        m.features.stealing.tick(now); // plans it
        return m.features.stealing.tick(now + 0.5);
      case "amm-run-once":
        return this.#ask({ op: "amm_handler", method: "run_once" });
      default:
        throw new Error(`No such step: ${step.do}`);
    }
  }

  #addWorker(step: Json): void {
    addWorker(this.#m, {
      op: "add-worker",
      ask: 0,
      worker: {
        address: step["address"] as Address,
        status: "running" satisfies WorkerStatus,
        nthreads: step["nthreads"] as number,
        name: step["name"] as string,
        memory_limit: (step["memory_limit"] as number | undefined) ?? null,
        resources: (step["resources"] ?? {}) as Record<string, number>,
        metrics: { ...METRICS, memory: (step["memory"] as number | undefined) ?? 0 },
        runtime: this.#runtime,
      },
    });
    assertEquals(this.#m.takeAnswers().answers.at(-1), [0, { op: "add-worker" }]);
  }

  /**
   * In the scenarios in which Dask tosses a coin between two workers, the steps after it go by our side of
   * the coin.
   */
  #worker(address: unknown, key: unknown): WorkerState {
    const isTossed = ["queue", "worker-lost-processing"].includes(this.#vector.id);
    const chosen = isTossed ? this.#m.tasks.get(key as Key)?.processingOn : undefined;
    const ws = chosen ?? this.#m.workers.get(address as Address);
    assert(ws !== undefined);
    return ws;
  }

  /**
   * The recordings don't say why a worker has a copy. Here it is believed only if it was told to fetch it, so
   * somebody asks for copies first.
   */
  #haveCopied(keys: readonly Key[], ws: WorkerState): void {
    const known = keys.flatMap((key) => this.#m.tasks.get(key) ?? []);
    const lacking = known.filter((ts) => ts.state === State.MEMORY && !ts.whoHas.has(ws));
    if (lacking.length === 0) return;
    this.#ask({
      op: "replicate",
      keys: lacking.map(({ key }) => key),
      n: null,
      workers: [ws.address],
      delete: false,
    });
    assert(lacking.every((ts) => isToFetch(this.#m, ts, ws)));
    this.#m.outbox.take();
  }

  #ask(request: CoordinationRequest): Afterwards {
    return handleStimulus(this.#m, { op: "request", ask: this.#now, request }, this.#now);
  }
}

/** Keys as their sender writes them. */
function onWire({ key, keys }: Json): Json {
  return {
    ...key !== undefined && { key: rawKey(key as Key) },
    ...keys !== undefined && { keys: (keys as Key[]).map(rawKey) },
  };
}

function clientOf(m: SchedulerMachine, sent: Json | UpdateData): ClientState {
  const cs = m.clients.get(sent["client"] as ClientId);
  assert(cs !== undefined);
  return cs;
}

type Tasks = readonly (readonly [Key, readonly Key[]])[];

/** Dask's clients want some keys of a graph, ours all of them. */
function submit(m: SchedulerMachine, step: Json): void {
  const cs = clientOf(m, step);
  const groups = (step["tasks"] as Tasks).map(([key, dependencies]) => ({
    function: keySplit(key) as FunctionHash,
    tasks: [[key, new Uint8Array(), dependencies.map((dependency) => [dependency, 0] as const)]] as TaskRow[],
  }));
  const message: UpdateGraph = {
    op: "update-graph",
    groups,
    functions: groups.map((group) => [group.function, new Uint8Array()]),
    annotations: annotationsOf(step),
    fifo_timeout: 0,
  };
  const graph = addTasks(m, cs, message);
  const wanted = new Set(step["keys"] as readonly string[]);
  for (const ts of [...graph.created, ...graph.known]) if (wanted.has(ts.key)) wantTask(m, cs, ts);
  startTasks(m, cs, graph);
}

/** A graph as a Python worker hands it over. */
function submitPython(m: SchedulerMachine, step: Json): void {
  const order = new Map(step["internal_priority"] as readonly (readonly [Key, number])[]);
  const annotations: Json = { ...annotationsOf(step) };
  const { actors = false, submitting_task: submittingTask = null } = step as {
    readonly actors?: boolean | readonly Key[];
    readonly submitting_task?: Key;
  };
  updatePythonGraph(m, clientOf(m, step), {
    op: "python-graph",
    keys: step["keys"] as readonly Key[],
    rows: (step["tasks"] as Tasks).map(([key, dependencies]) => ({
      key,
      dependencies,
      order: order.get(key) ?? 0,
      task: new Uint8Array(),
      annotations: Object.keys(annotations).length === 0 ? null : annotations,
    })),
    functions: {},
    submittingTask,
    fifoTimeout: 0,
    actors,
  });
}

function annotationsOf(step: Json): GraphAnnotations {
  const priority = step["user_priority"] as number | undefined;
  return { ...step["annotations"] as Json, ...(priority === undefined ? {} : { priority }) };
}

/** Messages by receiver, sorted, without what is ours and what is different with every run. */
function messagesOf(
  outbox: Pick<Effects, "toWorker" | "toClient">,
  runtime: Runtime,
): unknown[] {
  const lines: unknown[] = [];
  for (const [to, messages] of [...outbox.toWorker, ...outbox.toClient]) {
    for (const message of messages) lines.push(...comparable(to, message as unknown as Json, runtime));
  }
  return lines.sort();
}

function expectedMessages(step: Step, runtime: Runtime): unknown[] {
  return step.messages.flatMap(({ to, msg }) => comparable(to[1], msg, runtime)).sort();
}

function comparable(to: string, message: Json, runtime: Runtime): string[] {
  const line = (value: Json) => JSON.stringify({ to, op: message["op"], ...value });
  const each = (value: (key: string) => Json) => (message["keys"] as string[]).map((key) => line(value(key)));
  if (message["key"] === COUNT_OF_FREES) return []; // ours
  switch (message["op"]) {
    case "stream-start": // the shell's
    case "register-functions": // ours
    case "free-functions":
    case "program-joined":
    case "program-left":
    case "end-job-program":
    case "tell-console":
      return [];
    case "compute-task":
      return [line({
        key: message["key"],
        run_id: message["run_id"],
        priority: untag(message["priority"]),
        inputs: inputsOf({
          inputs: message["inputs"],
          who_has: untag(message["who_has"]),
          nbytes: untag(message["nbytes"]),
        } as ComputeTask).toSorted(([a], [b]) => a < b ? -1 : 1),
        workers: (message["annotations"] as Json)["workers"],
        // A worker of Python ends at a field that it does not know.
        ...runtime === "python" && {
          fields: Object.keys(message).sort(),
          resources: message["resource_restrictions"],
          actor: message["actor"],
          annotations: untag(message["annotations"]),
        },
      })];
    case "key-in-memory":
    case "task-erred":
      return [line({ key: message["key"] })];
    case "free-keys":
    case "remove-replicas":
      return each((key) => ({ key }));
    case "cancelled-keys":
      return each((key) => ({ key, reason: message["reason"] ?? "unknown key" }));
    case "refresh-who-has":
      return [line({ who_has: untag(message["who_has"]) })];
    default:
      return [line({ ...message, stimulus_id: null })];
  }
}

function untag(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(untag);
  if (typeof value !== "object" || value === null) return value;
  if ("$tuple" in value) return untag(value.$tuple);
  if ("$float" in value) return Number(value.$float);
  if ("$set" in value) return untag(value.$set);
  return Object.fromEntries(Object.entries(value).sort().map(([key, inner]) => [key, untag(inner)]));
}

function expectedTransitions(step: Step): unknown[] {
  return step.transitions.map(([key, start, finish]) => [key, start, finish]).sort();
}

function stateOf(m: SchedulerMachine, runtime: Runtime, { after }: Step): unknown {
  const tasks = [...m.tasks.values()].map(taskOf).sort((a, b) => a.key < b.key ? -1 : 1);
  const pool = m.pool(runtime);
  const workers = pool.workers.map((ws) => ({
    address: ws.address,
    status: ws.status,
    processing: keysOf(ws.processing),
    has_what: keysOf(ws.hasWhat),
    long_running: keysOf(ws.longRunning),
    occupancy: rounded(occupancy(m, ws)),
    nbytes: ws.nbytes,
  }));
  return {
    tasks,
    workers,
    idle: [...pool.idle].map((ws) => ws.address).sort(),
    idle_task_count: [...pool.notFull].map((ws) => ws.address).sort(),
    saturated: [...pool.saturated].map((ws) => ws.address).sort(),
    queued: keysOf(new Set(pool.queued.values())),
    unrunnable: keysOf(pool.unrunnable),
    durations: Object.fromEntries(
      Object.keys(after["task_prefix_durations"] ?? {}).map((
        name,
      ) => [name, prefixOf(m, runtime, name).durationAverage]),
    ),
    total_occupancy: rounded(totalOccupancy(m, pool)),
    n_tasks: pool.placements,
    generation: m.generation,
  };

  function taskOf(ts: TaskState) {
    return {
      key: ts.key as string,
      state: ts.stateName,
      priority: ts.runSpec === null ? null : ts.priority, // a value is never run
      processing_on: ts.processingOn?.address,
      who_has: [...ts.whoHas].map((ws) => ws.address).sort(),
      waiters: keysOf(ts.waiters),
      waiting_on: keysOf(ts.waitingOn),
      dependencies: keysOf(ts.dependencies),
      dependents: keysOf(ts.dependents),
      who_wants: [...ts.whoWants].map((cs) => cs.id).sort(),
      nbytes: ts.nbytes < 0 ? undefined : ts.nbytes,
      suspicious: ts.suspicious,
      retries: ts.retries,
      exception_blame: ts.failure?.culprit,
    };
  }
}

/** Also that of which there is no task. */
function prefixOf(m: SchedulerMachine, runtime: Runtime, name: unknown): TaskPrefix {
  const { groups } = m;
  const group = runtime === "python"
    ? groups.ofName(name as Key)
    : groups.ofFunction(name as FunctionHash, name as Key);
  if (group.taskCount === 0) groups.drop(group);
  return group.prefix;
}

function expectedState({ after }: Step): unknown {
  const list = (value: unknown): string[] => ((value ?? []) as string[]).toSorted();
  const tasks = (after.tasks ?? []).map((task) => ({
    key: task["key"] as string,
    state: task["state"],
    priority: untag(task["priority"]),
    processing_on: task["processing_on"],
    who_has: list(task["who_has"]),
    waiters: list(task["waiters"]),
    waiting_on: list(task["waiting_on"]),
    dependencies: list(task["dependencies"]),
    dependents: list(task["dependents"]),
    who_wants: list(task["who_wants"]),
    nbytes: task["nbytes"],
    suspicious: task["suspicious"] ?? 0,
    retries: task["retries"] ?? 0,
    exception_blame: task["exception_blame"],
  }));
  const workers = Object.entries(after.workers ?? {}).sort().map(([address, worker]) => ({
    address,
    status: worker["status"],
    processing: list(worker["processing"]),
    has_what: list(worker["has_what"]),
    long_running: list(worker["long_running"]),
    occupancy: rounded(Number(untag(worker["occupancy"] ?? 0))),
    nbytes: worker["nbytes"] ?? 0,
  }));
  return {
    tasks: tasks.sort((a, b) => a.key < b.key ? -1 : 1),
    workers,
    idle: list(after["idle"]),
    idle_task_count: list(after["idle_task_count"]),
    saturated: list(after["saturated"]),
    queued: list(after["queued"]),
    unrunnable: list(after["unrunnable"]),
    durations: untag(after["task_prefix_durations"] ?? {}),
    total_occupancy: rounded(Number(untag(after["total_occupancy"]))),
    n_tasks: after["n_tasks"],
    generation: after["generation"],
  };
}

function keysOf(tasks: Iterable<TaskState>): string[] {
  return [...tasks].map((ts) => ts.key as string).sort();
}

function rounded(seconds: number): number {
  return Math.round(seconds * 1e6) / 1e6;
}
