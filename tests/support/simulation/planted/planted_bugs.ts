/**
 * Bugs planted by replacing parts of a simulation. Each lists the number of seeds needed to find it, and the
 * expected failure message.
 */

import { ClientState } from "../../../../client/state/client_state.ts";
import type { ClientEffects } from "../../../../client/state/effects.ts";
import type { ClientStimulus } from "../../../../client/state/stimulus.ts";
import type { ClientStreamMessage } from "../../../../protocol/messages/streams/client_to_scheduler.ts";
import type { ClientReport } from "../../../../protocol/messages/streams/scheduler_to_client.ts";
import {
  type Address,
  type FunctionHash,
  isRecord,
  type Key,
} from "../../../../protocol/messages/types/field_validators.ts";
import { isNative } from "../../../../protocol/messages/types/run_spec.ts";
import type { WorkerCommand } from "../../../../protocol/messages/streams/scheduler_to_worker.ts";
import type {
  TaskFinished,
  WorkerStreamMessage,
} from "../../../../protocol/messages/streams/worker_to_scheduler.ts";
import { Semaphores } from "../../../../scheduler/extensions/coordination/semaphores.ts";
import { GraphQueue } from "../../../../scheduler/python/graph_queue.ts";
import { addReplica } from "../../../../scheduler/state/dispatch/worker_accounting.ts";
import type { Extension } from "../../../../scheduler/state/model/extension.ts";
import {
  machineOf,
  SchedulerState,
  type SchedulerStateOptions,
} from "../../../../scheduler/state/scheduler_state.ts";
import type { Effects } from "../../../../scheduler/state/model/effects.ts";
import type { SchedulerStimulus } from "../../../../scheduler/state/model/stimulus.ts";
import { PeerRegistry, type WorkerPeer } from "../../../../scheduler/driver/peer_registry.ts";
import { ConnectionPool } from "../../../../comm/rpc/pool.ts";
import { Heartbeats } from "../../../../worker/registration/heartbeats.ts";
import { OutgoingTransfers } from "../../../../worker/driver/outgoing_transfers.ts";
import type { Profile } from "../profile.ts";
import { Parts } from "../setting.ts";
import type { Random } from "../../../../internal/random.ts";
import type { Instruction } from "../../../../worker/state/instruction.ts";
import type { Stimulus } from "../../../../worker/state/stimulus.ts";
import {
  type WorkerEffects,
  WorkerState,
  type WorkerStateOptions,
} from "../../../../worker/state/worker_state.ts";

/** A bug. */
export interface PlantedBug {
  /** What is wrong. */
  readonly name: string;
  /** Seeds within which it must be found. */
  readonly seeds: number;
  /** How a report of it looks. */
  readonly sign: RegExp;
  /** Parts of one run with the bug. */
  readonly make: () => Parts;
  /** What has to happen so that it matters. Default: whatever the seed says. */
  readonly profile?: Partial<Profile>;
}

class NoRecompute extends Parts {
  readonly #finished: Set<Key> = new Set();

  override fromWorker(message: WorkerStreamMessage): readonly WorkerStreamMessage[] {
    if (message.op === "task-finished") this.#finished.add(message.key);
    return [message];
  }

  override toWorker(message: WorkerCommand): readonly WorkerCommand[] {
    return message.op === "compute-task" && this.#finished.has(message.key) ? [] : [message];
  }
}

/** Results that workers report. */
function* resultsIn(stimuli: readonly SchedulerStimulus[]): Iterable<TaskFinished> {
  for (const stimulus of stimuli) {
    if (stimulus.op !== "worker-messages") continue;
    for (const message of stimulus.messages) if (message.op === "task-finished") yield message;
  }
}

class StaleRunScheduler extends SchedulerState {
  override handle(stimuli: readonly SchedulerStimulus[], now: number): Effects {
    const current = (message: WorkerStreamMessage): WorkerStreamMessage => {
      const runId = message.op === "task-finished"
        ? machineOf(this).tasks.get(message.key)?.runId
        : undefined;
      return message.op === "task-finished" && runId !== undefined ? { ...message, run_id: runId } : message;
    };
    const changed = stimuli.map((stimulus): SchedulerStimulus => {
      if (stimulus.op !== "worker-messages") return stimulus;
      return { ...stimulus, messages: stimulus.messages.map(current) };
    });
    return super.handle(changed, now);
  }
}

class ForgetfulScheduler extends SchedulerState {
  override handle(stimuli: readonly SchedulerStimulus[], now: number): Effects {
    for (const { key } of resultsIn(stimuli)) {
      const ts = machineOf(this).tasks.get(key);
      for (const dts of ts?.dependents ?? []) {
        ts?.removeDependent(dts);
        break;
      }
    }
    return super.handle(stimuli, now);
  }
}

class ClaimKeepingScheduler extends SchedulerState {
  override handle(stimuli: readonly SchedulerStimulus[], now: number): Effects {
    for (const stimulus of stimuli) {
      if (stimulus.op === "remove-worker") machineOf(this).workers.get(stimulus.worker)?.hasWhat.clear();
    }
    return super.handle(stimuli, now);
  }
}

class MiscountingScheduler extends SchedulerState {
  override handle(stimuli: readonly SchedulerStimulus[], now: number): Effects {
    const effects = super.handle(stimuli, now);
    for (const { key } of resultsIn(stimuli)) {
      const ts = machineOf(this).tasks.get(key);
      for (const dts of ts?.dependents ?? []) if (dts.stateName === "memory") ts?.addWaiter(dts);
    }
    return effects;
  }
}

class MixingScheduler extends SchedulerState {
  override handle(stimuli: readonly SchedulerStimulus[], now: number): Effects {
    const effects = super.handle(stimuli, now);
    const [first, second] = [...machineOf(this).clients.keys()];
    const toClient = new Map(effects.toClient);
    const reports = first === undefined ? undefined : toClient.get(first);
    if (first === undefined || second === undefined || reports === undefined) return effects;
    const isResult = (report: ClientReport) => report.op === "key-in-memory";
    toClient.set(first, reports.filter((report) => !isResult(report)));
    toClient.set(second, [...reports.filter(isResult), ...toClient.get(second) ?? []]);
    return { ...effects, toClient: [...toClient] };
  }
}

class AliasingScheduler extends SchedulerState {
  #last: Key[] | undefined;

  override handle(stimuli: readonly SchedulerStimulus[], now: number): Effects {
    const effects = super.handle(stimuli, now);
    for (const [, messages] of effects.toWorker) {
      for (const message of messages) {
        if (message.op !== "free-keys") continue;
        this.#last?.push(...message.keys);
        this.#last = message.keys as Key[];
      }
    }
    return effects;
  }
}

/** Takes any answer of a Python worker for a yes, also that the task runs. */
class GreedyScheduler extends SchedulerState {
  override handle(stimuli: readonly SchedulerStimulus[], now: number): Effects {
    const agreed = (message: WorkerStreamMessage): WorkerStreamMessage =>
      message.op === "steal-response" ? { ...message, state: "ready" } : message;
    const changed = stimuli.map((stimulus): SchedulerStimulus => {
      if (stimulus.op !== "worker-messages") return stimulus;
      return { ...stimulus, messages: stimulus.messages.map(agreed) };
    });
    return super.handle(changed, now);
  }
}

/** Counts copies of a leaving worker's results that were only asked for. */
class HastyScheduler extends SchedulerState {
  override handle(stimuli: readonly SchedulerStimulus[], now: number): Effects {
    const m = machineOf(this);
    for (const { asked } of m.features.retirements) {
      for (const [ts, { receiver: ws }] of asked) {
        const isThere = m.workers.get(ws.address) === ws && ts.stateName === "memory" && !ts.whoHas.has(ws);
        if (isThere) addReplica(m, ts, ws);
      }
    }
    return super.handle(stimuli, now);
  }
}

/** Forgets which workers have room for queued tasks. */
class CrampedScheduler extends SchedulerState {
  override handle(stimuli: readonly SchedulerStimulus[], now: number): Effects {
    for (const { notFull } of machineOf(this).pools) notFull.clear();
    return super.handle(stimuli, now);
  }
}

type MakeScheduler = new (
  options: SchedulerStateOptions,
  extensions: readonly Extension[],
) => SchedulerState;

class SchedulerBug extends Parts {
  readonly #make: MakeScheduler;

  constructor(make: MakeScheduler) {
    super();
    this.#make = make;
  }

  override makeScheduler(
    options: SchedulerStateOptions,
    extensions: readonly Extension[],
  ): SchedulerState {
    return new this.#make(options, extensions);
  }
}

/** Drops, now and then, messages of one operation. */
class Losing extends Parts {
  readonly #op: string;
  readonly #share: number;

  constructor(op: string, share: number) {
    super();
    this.#op = op;
    this.#share = share;
  }

  #keep<M extends { readonly op: string }>(message: M, random: Random): readonly M[] {
    return message.op === this.#op && random.chance(this.#share) ? [] : [message];
  }

  override toWorker(message: WorkerCommand, random: Random): readonly WorkerCommand[] {
    return this.#keep(message, random);
  }

  override fromWorker(message: WorkerStreamMessage, random: Random): readonly WorkerStreamMessage[] {
    return this.#keep(message, random);
  }

  override toClient(message: ClientReport, random: Random): readonly ClientReport[] {
    return this.#keep(message, random);
  }

  override fromClient(message: ClientStreamMessage, random: Random): readonly ClientStreamMessage[] {
    return this.#keep(message, random);
  }
}

class DoubleRelease extends Parts {
  #last: ClientStreamMessage | undefined;

  override fromClient(message: ClientStreamMessage): readonly ClientStreamMessage[] {
    const last = this.#last;
    this.#last = message.op === "client-releases-keys" ? message : undefined;
    return last === undefined ? [message] : [message, last];
  }
}

class EarlyFree extends Parts {
  override toWorker(message: WorkerCommand, random: Random): readonly WorkerCommand[] {
    if (message.op !== "compute-task" || !random.chance(0.05) || !isNative(message.run_spec)) {
      return [message];
    }
    const functions: FunctionHash[] = [message.run_spec[0]];
    return [{ op: "free-functions", functions }, message];
  }
}

class LateBody extends Parts {
  override toWorker(message: WorkerCommand): readonly WorkerCommand[] {
    if (message.op !== "register-functions") return [message];
    this.#held = message;
    return [];
  }

  #held: WorkerCommand | undefined;

  override toClient(message: ClientReport): readonly ClientReport[] {
    this.#held = undefined;
    return [message];
  }
}

class MixedResults extends Parts {
  #last: Uint8Array | undefined;

  override toClient(message: ClientReport): readonly ClientReport[] {
    if (message.op !== "key-in-memory" || message.result === undefined) return [message];
    const result = this.#last ?? message.result;
    this.#last = message.result;
    return [{ ...message, result }];
  }
}

type Change = (instructions: readonly Instruction[]) => readonly Instruction[];

class ChangedWorkerState extends WorkerState {
  readonly #change: Change;

  constructor(options: WorkerStateOptions, change: Change) {
    super(options);
    this.#change = change;
  }

  override handle(stimuli: readonly Stimulus[], now: number): WorkerEffects {
    const effects = super.handle(stimuli, now);
    return { ...effects, instructions: this.#change(effects.instructions) };
  }
}

class WorkerBug extends Parts {
  readonly #change: Change;

  constructor(change: Change) {
    super();
    this.#change = change;
  }

  override makeWorker(options: WorkerStateOptions): WorkerState {
    return new ChangedWorkerState(options, this.#change);
  }
}

function runsTwice(instructions: readonly Instruction[]): Instruction[] {
  return instructions.flatMap((one) => one.op === "execute" && one.run_id % 7 === 0 ? [one, one] : [one]);
}

function without(op: Instruction["op"]): Change {
  return (instructions) => instructions.filter((one) => one.op !== op);
}

class HoardingClient extends ClientState {
  override handle(stimuli: readonly ClientStimulus[], now: number): ClientEffects {
    const effects = super.handle(stimuli, now);
    const messages = effects.messages.filter((message) => message.op !== "client-releases-functions");
    return { ...effects, messages };
  }
}

class HoardingClients extends Parts {
  override makeClient(options: Parameters<Parts["makeClient"]>[0]): ClientState {
    return new HoardingClient(options);
  }
}

/** A bug in a shell: some of its methods are others. */
class ShellBug extends Parts {
  readonly #plant: () => () => void;

  /** `plant` puts the bug in, and returns what takes it out. */
  constructor(plant: () => () => void) {
    super();
    this.#plant = plant;
  }

  override plant(): Disposable {
    return { [Symbol.dispose]: this.#plant() };
  }
}

function keepTimer(): () => void {
  const { stop } = Heartbeats.prototype;
  Heartbeats.prototype.stop = () => {};
  return () => Heartbeats.prototype.stop = stop;
}

/** Answers requests in place of their peers; `undefined` lets one pass. */
function answerCalls(answer: (op: unknown) => Promise<unknown> | undefined): () => void {
  const { call } = ConnectionPool.prototype;
  ConnectionPool.prototype.call = new Proxy(call, {
    apply(target, pool, args: readonly unknown[]): unknown {
      const [, request] = args;
      return answer(isRecord(request) ? request["op"] : undefined) ?? Reflect.apply(target, pool, args);
    },
  });
  return () => ConnectionPool.prototype.call = call;
}

function loseGoodbye(): () => void {
  return answerCalls((op) => op === "unregister" ? Promise.resolve(null) : undefined);
}

function stopHeartbeats(): () => void {
  let count = 0;
  return answerCalls((op) =>
    op === "heartbeat_worker" && ++count % 5 === 0 ? new Promise<never>(() => {}) : undefined
  );
}

/** Who registers again is told at its old link. */
function keepFirstStream(): () => void {
  const { sendToWorker } = PeerRegistry.prototype;
  const first = new Map<Address, WorkerPeer>();
  PeerRegistry.prototype.sendToWorker = function (this: PeerRegistry, address, commands) {
    const now = this.workers.get(address);
    const peer = first.get(address) ?? now;
    if (peer === undefined) return;
    first.set(address, peer);
    this.workers.set(address, peer);
    sendToWorker.call(this, address, commands);
    if (now !== undefined) this.workers.set(address, now);
  };
  return () => PeerRegistry.prototype.sendToWorker = sendToWorker;
}

/** Who died keeps what it has. */
function keepLeases(): () => void {
  const { prototype } = Semaphores;
  const deadline = Object.getOwnPropertyDescriptor(prototype, "deadline") ?? {};
  Object.defineProperty(prototype, "deadline", { ...deadline, get: () => Infinity });
  return () => void Object.defineProperty(prototype, "deadline", deadline);
}

/** What a client of Python's says after a graph overtakes it. */
function overtakeGraphs(): () => void {
  const { receive } = GraphQueue.prototype;
  GraphQueue.prototype.receive = function (this: GraphQueue, client, messages) {
    const isGraph = ({ op }: ClientStreamMessage) => op === "pickled-graph";
    const others = messages.filter((message) => !isGraph(message));
    receive.call(this, client, [...others, ...messages.filter(isGraph)]);
  };
  return () => GraphQueue.prototype.receive = receive;
}

function countTwice(): () => void {
  const { begin } = OutgoingTransfers.prototype;
  OutgoingTransfers.prototype.begin = function (this: OutgoingTransfers, nbytes: number) {
    begin.call(this, nbytes);
    return begin.call(this, nbytes);
  };
  return () => OutgoingTransfers.prototype.begin = begin;
}

const scheduler = (make: MakeScheduler) => () => new SchedulerBug(make);
const losing = (op: string, share: number) => () => new Losing(op, share);
const lost = (op: string, share: number, seeds: number, sign: RegExp): PlantedBug => (
  { name: `${op} gets lost`, seeds, sign, make: losing(op, share) }
);

/** The bugs. */
export const PLANTED_BUGS: readonly PlantedBug[] = [
  {
    name: "lost results are not computed again",
    seeds: 10,
    sign: /not come to an end/,
    make: () => new NoRecompute(),
  },
  {
    name: "results of an earlier run are taken",
    seeds: 120,
    sign: /took .* for run/,
    make: scheduler(StaleRunScheduler),
  },
  {
    name: "a dependent is not told",
    seeds: 5,
    sign: /waiter .* \(waiting\) is not a pending dependent/,
    make: scheduler(ForgetfulScheduler),
  },
  {
    name: "a dead worker's replicas still count",
    seeds: 10,
    sign: /holder .* is unregistered, or does not list it/,
    make: scheduler(ClaimKeepingScheduler),
  },
  {
    name: "waiters are counted wrongly",
    seeds: 30,
    sign: /waiter|was not forgotten/,
    make: scheduler(MiscountingScheduler),
  },
  {
    name: "results go to another client",
    seeds: 30,
    sign: /never named|not come to an end/,
    make: scheduler(MixingScheduler),
  },
  {
    name: "a sent message is changed",
    seeds: 20,
    sign: /changed after it was sent|end/,
    make: scheduler(AliasingScheduler),
  },
  lost("free-keys", 0.2, 10, /holds|stores|keeps|busy|end/),
  {
    name: "who_has is not refreshed",
    seeds: 60,
    sign: /not come to an end/,
    make: losing("refresh-who-has", 1),
    profile: {
      gatherFailures: 0.7,
      unreachable: 0,
      churn: 0,
      connectionFaults: 0,
      pauses: 0,
      manyInputs: 32,
    },
  },
  {
    name: "a worker does not say what it can't fetch",
    seeds: 10,
    sign: /not come to an end|does not end/,
    make: losing("fetch-failed", 1),
    profile: { unreachable: 0.7, pythonShare: 0 },
  },
  lost("add-keys", 0.5, 10, /holds/),
  lost("task-erred", 0.3, 10, /end|erred/),
  lost("cancelled-keys", 0.5, 20, /end|wants|was cancelled/),
  lost("free-functions", 0.3, 15, /functions/),
  { name: "a release is said twice", seeds: 60, sign: /wants|end|unknown/, make: () => new DoubleRelease() },
  {
    name: "a function is freed too early",
    seeds: 10,
    sign: /not given function|not here/,
    make: () => new EarlyFree(),
  },
  {
    name: "a function's body does not come",
    seeds: 5,
    sign: /not given function/,
    make: () => new LateBody(),
  },
  { name: "a result is another task's", seeds: 5, sign: /and must be/, make: () => new MixedResults() },
  {
    name: "a task is run twice",
    seeds: 5,
    sign: /twice at a time|already in the executor|acquired its inputs a second time/,
    make: () => new WorkerBug(runsTwice),
  },
  {
    name: "threads of cancelled tasks are not replaced",
    seeds: 60,
    sign: /not come to an end|still busy/,
    make: () => new WorkerBug(without("abandon")),
  },
  {
    name: "tasks are not moved to idle threads",
    seeds: 20,
    sign: /waited for one that does not end|not come to an end/,
    make: losing("recall-tasks", 1),
  },
  {
    name: "data is not dropped",
    seeds: 5,
    sign: /stores .* and does not know/,
    make: () => new WorkerBug(without("drop-data")),
  },
  {
    name: "function bodies are hoarded",
    seeds: 5,
    sign: /keeps functions/,
    make: () => new HoardingClients(),
  },
  {
    name: "a timer is left on",
    seeds: 5,
    sign: /of its timers are still pending/,
    make: () => new ShellBug(keepTimer),
  },
  {
    name: "a goodbye is lost",
    seeds: 5,
    sign: /nothing happened to it/,
    make: () => new ShellBug(loseGoodbye),
  },
  {
    name: "a transfer is counted twice",
    seeds: 5,
    sign: /of its timers are still pending/,
    make: () => new ShellBug(countTwice),
  },
  {
    name: "a worker that registers again is told at its old link",
    seeds: 40,
    sign: /not come to an end|Tasks waited|holds|keeps|functions/,
    make: () => new ShellBug(keepFirstStream),
  },
  {
    name: "a heartbeat stops",
    seeds: 5,
    sign: /silent|nothing happened to it|does not come to an end/,
    make: () => new ShellBug(stopHeartbeats),
  },
  {
    name: "a task is taken from a Python worker that runs it",
    seeds: 150,
    sign: /moves .* away from/,
    make: scheduler(GreedyScheduler),
    profile: { pythonShare: 0.8 },
  },
  {
    name: "a worker leaves before its results are copied",
    seeds: 150,
    sign: /holds|retires .* and loses|not come to an end/,
    make: scheduler(HastyScheduler),
    profile: { pauses: 0.7 },
  },
  {
    name: "a worker with room gets no queued tasks",
    seeds: 150,
    sign: /has room|not come to an end/,
    make: scheduler(CrampedScheduler),
    profile: { workerSaturation: 1.1, churn: 0, failureShare: 0.5 },
  },
  {
    name: "the lease of a client that died does not end",
    seeds: 60,
    sign: /not come to an end/,
    make: () => new ShellBug(keepLeases),
    profile: { sharing: 0.7, clientLosses: 0.5 },
  },
  {
    name: "what a Python client says overtakes its graphs",
    seeds: 30,
    sign: /wants|keeps tasks|not come to an end/,
    make: () => new ShellBug(overtakeGraphs),
    profile: { pythonShare: 0.5 },
  },
];
