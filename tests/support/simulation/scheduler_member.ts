/** The scheduler of a simulated cluster: the real one on a virtual platform, with invariant checks. */

import type { Address, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type { Random } from "../../../internal/random.ts";
import type { SimulatedProcess } from "../../../testing/world/simulated_process.ts";
import { check } from "../../../testing/world/world.ts";
import { standardArguments } from "../../../scheduler/driver/create_state_machine.ts";
import { FunctionBodies } from "../../../scheduler/extensions/functions/function_bodies.ts";
import { SchedulerServer } from "../../../scheduler/scheduler_server.ts";
import type { Effects } from "../../../scheduler/state/model/effects.ts";
import type { SchedulerMachine } from "../../../scheduler/state/model/scheduler_machine.ts";
import { machineOf, type SchedulerState } from "../../../scheduler/state/scheduler_state.ts";
import type { SchedulerStimulus } from "../../../scheduler/state/model/stimulus.ts";
import type { Setting } from "./setting.ts";
import { JOURNAL_NAME } from "./virtual_disk.ts";
import type { Features } from "../../../scheduler/state/features/features.ts";

/** Host of the scheduler. */
const HOST = "10.1.0.1";
const PORT = 8786;
/** Share of messages that are looked at again. */
const SENT_SHARE = 0.1;
/** With more workers than this, the machine does not check itself each time. */
const VALIDATED = 20;
/** How many of them are kept. */
const SENT_KEPT = 2;
/** Where it is reached. */
export const SCHEDULER_ADDRESS: Address = `tcp://${HOST}:${PORT}` as Address;

/** The scheduler. */
export class SchedulerMember {
  /** What it runs on. A restart replaces it. */
  role: SimulatedProcess;
  /** The bodies that it keeps. */
  functions: FunctionBodies = new FunctionBodies();
  /** When it was told of a copy of each result. */
  readonly #copies: Map<Key, number> = new Map();
  /** When a worker last said that a run of each task had ended. */
  readonly #ends: Map<Key, number> = new Map();
  readonly #setting: Setting;
  /** Told of each worker that is removed as if it had died. */
  readonly #onBlamed: (address: Address) => void;
  readonly #sent: SentMessages;
  #state: SchedulerState | undefined;
  #shell: SchedulerServer | undefined;

  /** One that has not started yet. */
  constructor(setting: Setting, onBlamed: (address: Address) => void) {
    this.#setting = setting;
    this.#onBlamed = onBlamed;
    this.role = setting.makeRole("scheduler", HOST);
    this.#sent = new SentMessages(setting.world.random);
  }

  /** The machine. */
  get state(): SchedulerState {
    check(this.#state !== undefined, () => "The scheduler has no machine yet");
    return this.#state;
  }

  /** What is in the machine, to be looked at only. */
  get machine(): SchedulerMachine<Features> {
    return machineOf(this.state);
  }

  /** Time as it sees it. */
  get now(): number {
    return this.role.platform.clock.time();
  }

  /** Listens. */
  async start(): Promise<void> {
    const { parts, config, world, onRecord, journal } = this.#setting;
    const { role } = this;
    const options = { host: HOST, port: PORT, protocol: "tcp", config } as const;
    this.#shell = await SchedulerServer.start(
      { ...options, ...journal && { journal: JOURNAL_NAME } },
      {
        platform: role.platform,
        ...journal && { openJournal: () => Promise.resolve(journal.disk.open(role)) },
        ...onRecord !== undefined && { onRecord },
        makeState: (options) => {
          const checked = { ...options, validate: true, transitionCounterMax: 1_000_000 };
          this.functions = new FunctionBodies();
          const state = parts.makeScheduler(...standardArguments(checked, this.functions));
          this.#watch(state);
          this.#state = state;
          return state;
        },
      },
    );
    this.#shell.finished.catch((error) => world.fail(error));
  }

  /** Starts a new process at the same address, after the last one has ended. */
  restart(): Promise<void> {
    this.#setting.world.note("S starts");
    this.role = this.#setting.makeRole("scheduler", HOST);
    return this.start();
  }

  /** Ends. */
  async close(): Promise<void> {
    await this.#shell?.close();
  }

  /** Dies; with its machine, nobody is told. */
  crash(isMachineGone: boolean): void {
    this.#setting.world.note(`S dies${isMachineGone ? " with its machine" : ""}`);
    this.#setting.network.drop(this.role, isMachineGone);
    this.role.kill(isMachineGone);
  }

  /** Worker messages arrived: a result counts only if it is of the run that was asked for last. */
  checkRuns(address: Address, batch: readonly WorkerStreamMessage[]): void {
    const { world } = this.#setting;
    for (const message of batch) {
      // A copy of the right result may arrive at the same moment, on a slow link.
      if (message.op === "add-keys") { for (const key of message.keys) this.#copies.set(key, world.now); }
      if (message.op !== "task-finished" || this.#holds(address, message.key)) continue;
      const { key, run_id } = message;
      world.whenQuiet(() => {
        if (!this.#holds(address, key) || this.#copies.get(key) === world.now) return;
        const runId = this.machine.tasks.get(key)?.runId;
        check(runId === run_id, () => `S took "${key}" of ${address}, run ${run_id}, for run ${runId}`);
      });
    }
  }

  /** A Python worker said that a task runs: it stays there. */
  checkTheft(address: Address, batch: readonly WorkerStreamMessage[]): void {
    const { world } = this.#setting;
    for (const message of batch) {
      if (message.op === "task-erred" || message.op === "task-finished") {
        this.#ends.set(message.key, world.now);
      }
      if (message.op !== "steal-response" || message.state !== "executing") continue;
      const { key } = message;
      const runId = this.machine.tasks.get(key)?.runId;
      world.whenQuiet(() => {
        const ts = this.machine.tasks.get(key);
        const isOver = this.#ends.get(key) === world.now;
        const isMoved = !isOver && ts?.processingOn !== null && ts?.runId !== runId;
        check(!isMoved, () => `S moves "${key}" away from ${address}, where it runs`);
      });
    }
  }

  #holds(address: Address, key: Key): boolean {
    const { workers, tasks } = this.machine;
    const ws = workers.get(address);
    return ws !== undefined && (tasks.get(key)?.whoHas.has(ws) ?? false);
  }

  #watch(state: SchedulerState): void {
    const handle = state.handle.bind(state);
    state.handle = (stimuli, now) => {
      for (const stimulus of stimuli) this.#onStimulus(stimulus);
      const effects = handle(stimuli, now);
      this.#onEffects(effects);
      const { world } = this.#setting;
      if (stimuli.every(isBeat)) return effects; // most stimuli are beats, and change little
      world.whenQuiet(() => {
        const { size } = this.machine.workers;
        if (size <= VALIDATED || world.random.chance(VALIDATED / size)) state.validateState();
        this.#sent.check();
      });
      return effects;
    };
  }

  #onStimulus(stimulus: SchedulerStimulus): void {
    const { unmade, forced, world } = this.#setting;
    for (const message of stimulus.op === "client-messages" ? stimulus.messages : []) {
      if (message.op === "failed-graph") { for (const key of message.keys) unmade.add(key); }
      if (message.op !== "cancel-keys" || !message.force) continue;
      for (const key of message.keys) forced.set(key, world.now);
    }
    if (stimulus.op !== "remove-worker" || !this.machine.workers.has(stimulus.worker)) return;
    if (!(stimulus.expected ?? false)) this.#onBlamed(stimulus.worker);
  }

  #onEffects({ events, toWorker, toClient }: Effects): void {
    const retiring = new Set(
      events.map((one) => one.event === "worker-retired" ? one.stimulusId : undefined),
    );
    for (const event of events) {
      if (event.event === "worker-removed" && retiring.has(event.stimulusId)) {
        const { recomputed, lost, cancelled } = event.loss;
        const keys = [...recomputed, ...lost, ...cancelled].join(", ");
        check(keys === "", () => `S retires ${event.worker}, and loses ${keys}`);
      }
      if (event.event === "worker-silent") this.#onBlamed(event.worker);
      if (event.event === "worker-removed") this.#setting.world.note(`S removes ${event.worker}`);
    }
    for (const [, messages] of toWorker) this.#sent.add(messages);
    for (const [, messages] of toClient) this.#sent.add(messages);
  }
}

/** Whether a peer says no more than that it is there. */
function isBeat(stimulus: SchedulerStimulus): boolean {
  if (stimulus.op === "worker-messages") return stimulus.messages.every(({ op }) => op === "keep-alive");
  if (stimulus.op === "client-messages") {
    return stimulus.messages.every(({ op }) => op === "heartbeat-client");
  }
  return stimulus.op === "heartbeat";
}

/** Some of the last messages, and what they were when the machine gave them away. */
class SentMessages {
  readonly #random: Random;
  #kept: { readonly message: unknown; readonly text: string }[] = [];

  constructor(random: Random) {
    this.#random = random;
  }

  add(messages: readonly unknown[]): void {
    for (const message of messages) {
      if (this.#random.chance(SENT_SHARE)) this.#kept.push({ message, text: textOf(message) });
    }
    if (this.#kept.length > 2 * SENT_KEPT) this.#kept.splice(0, SENT_KEPT);
  }

  /** A message may not change: it may wait for its link as it is. */
  check(): void {
    for (const { message, text } of this.#kept) {
      check(textOf(message) === text, () => {
        return `A message was changed after it was sent: ${text} is now ${textOf(message)}`;
      });
    }
  }
}

function textOf(message: unknown): string {
  return JSON.stringify(message, (_, value) => value instanceof Uint8Array ? value.byteLength : value);
}
