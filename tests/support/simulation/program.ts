/**
 * A program that uses a simulated cluster: a real client session on a virtual platform. Every report is
 * checked against the expected result.
 */

import { Scatterer } from "../../../client/fetch/scatter.ts";
import type { Future } from "../../../client/futures/future.ts";
import { CancelledError, SchedulerClosed, TaskError } from "../../../client/futures/errors.ts";
import { stateOf } from "../../../client/futures/future.ts";
import { Session } from "../../../client/session/session.ts";
import { ownStates } from "../../../client/submit/task_submitter.ts";
import { pythonTask } from "../../../client/python/python_task.ts";
import type { ClientState } from "../../../client/state/client_state.ts";
import type { KeyState } from "../../../client/state/key_state.ts";
import { CommClosed, isConnectionFailure } from "../../../comm/core/errors.ts";
import type {
  ClientStreamMessage,
  GraphAnnotations,
  TaskRow,
} from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { ClientReport } from "../../../protocol/messages/streams/scheduler_to_client.ts";
import type { Address, ClientId, Key } from "../../../protocol/messages/types/field_validators.ts";
import type { Runtime } from "../../../protocol/messages/types/run_spec.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { decodeError } from "../../../protocol/values/errors/remote_error.ts";
import { deserializeInline } from "../../../protocol/values/serialize.ts";
import { Member } from "./shared_primitives.ts";
import { PythonClientEmulation } from "./python/python_client.ts";
import type { SimulatedProcess } from "../../../testing/world/simulated_process.ts";
import { SCHEDULER_ADDRESS, type SchedulerMember } from "./scheduler_member.ts";
import type { Setting } from "./setting.ts";
import {
  bodyOf,
  type Definition,
  errorTextOf,
  NO_ARGUMENTS,
  PYTHON_FUNCTION,
  referencesOf,
  unpackValue,
} from "./workload.ts";
import { check, SimulationFailure } from "../../../testing/world/world.ts";
import { ImpureTasks } from "./impure_tasks.ts";
import { OnceTasks } from "./once_tasks.ts";
import { type LimitedParts, runLimitedTasks } from "./limited_tasks.ts";
import { SideTasks } from "./side_tasks.ts";
import { DISK_FULL } from "./virtual_disk.ts";

/** Reasons for tasks that a full disk has refused: directly, by an input, or in a report that was lost. */
const REFUSALS = [DISK_FULL, "lost dependencies", "while the client was disconnected"];

/** One future that the program holds. */
export interface Handle {
  /** What was asked for. */
  readonly definition: Definition;
  /** What the client knows of it. */
  readonly state: KeyState;
  /** The handle itself. */
  readonly future: Future<unknown>;
  /** When it was asked for, in virtual seconds. */
  readonly since: number;
  /** Whether the scheduler may not know the key: nobody may have submitted it. */
  readonly isUncertain: boolean;
  /** Whether this program has cancelled it since, or something that it takes. */
  isCancelled: boolean;
}

/** One client, and what it is used for. */
export class Program {
  /** What it runs on. */
  readonly role: SimulatedProcess;
  /** Futures that the program holds. */
  handles: Handle[] = [];
  /** Answers to its heartbeats. */
  answers = 0;
  readonly #setting: Setting;
  readonly #scheduler: SchedulerMember;
  #state: ClientState | undefined;
  #session: Session | undefined;
  #scatterer: Scatterer | undefined;
  /** What it does with what programs share. */
  #member: Member | undefined;
  /** Undefined unless its session survives a restart of the scheduler. */
  #side: SideTasks | undefined;
  /** Undefined unless the profile has impure tasks, and the client is this package's. */
  #impure: ImpureTasks | undefined;
  /** Undefined if the client is Python's. */
  #once: OnceTasks | undefined;
  /** Keys that it ever asked for, or named to the scheduler. */
  readonly #named: Set<Key> = new Set();
  /** Keys that it submitted again before the scheduler had reported them as cancelled. */
  readonly #resubmitted: Set<Key> = new Set();
  /** Whether it ever took something that may not be there any more. */
  #hasDoubts = false;
  #isClosed = false;
  #isClosing = false;
  #isGone = false;
  /** Whether the network took its scheduler away for good. */
  #isCutOff = false;
  /** Whether its links ever broke: then it shares nothing more, as answers may be lost. */
  #wasCut = false;
  /** Gives up a task that does not end, for each of them. */
  readonly #endless: Set<() => void> = new Set();
  /** Requests of the program that have not ended. */
  #pending = 0;

  /** Connects. `runtime`: whose client it is. */
  constructor(setting: Setting, scheduler: SchedulerMember, host: string, runtime: Runtime) {
    this.#setting = setting;
    this.#scheduler = scheduler;
    this.role = setting.makeRole(
      "client",
      host,
      runtime === "python" ? new PythonClientEmulation() : undefined,
    );
    this.#open().catch((error) => setting.world.fail(error));
  }

  /** The machine. */
  get state(): ClientState {
    check(this.#state !== undefined, () => `${this.role.name} has no machine yet`);
    return this.#state;
  }

  /** Name that the scheduler knows it by; empty until it is connected. */
  get id(): ClientId {
    return this.#session?.scheduler.clientId ?? "" as ClientId;
  }

  /** Whether it is a client of Python's. */
  get isOfPython(): boolean {
    return this.role.emulation !== undefined;
  }

  /** Whether it can be used. */
  get isOpen(): boolean {
    return this.#session !== undefined && !this.#isClosed;
  }

  /** Whether nothing runs for it any more. */
  get isGone(): boolean {
    return this.#isGone;
  }

  /** Requests that have not ended. */
  get pending(): number {
    return this.#pending;
  }

  async #open(): Promise<void> {
    const { parts, world } = this.#setting;
    const config = this.isOfPython ? this.#setting.pythonConfig : this.#setting.config;
    const platform = this.role.platform;
    const name = this.role.name;
    // A heartbeat thread is no part of the simulation: it would dial the virtual address on the real network.
    const given = { name, config, hasHeartbeatThread: false };
    try {
      this.#session = await Session.open(SCHEDULER_ADDRESS, given, platform, (options) => {
        return this.#state = parts.makeClient({ ...options, validate: true });
      });
    } catch (error) {
      check(!this.#setting.isPeaceful, () => `${name} can't connect: ${String(error)}`);
      world.note(`${name} can't connect`);
      this.#isClosed = this.#isGone = true;
      return;
    }
    this.#scatterer = new Scatterer(this.#session);
    const { journal } = this.#setting;
    if (journal !== undefined && !this.isOfPython) {
      this.#side = new SideTasks(this.#setting, journal, this.#session, name);
    }
    if (this.#setting.profile.impure > 0 && !this.isOfPython) {
      this.#impure = new ImpureTasks(this.#setting, this.#session, name);
    }
    if (!this.isOfPython) this.#once = new OnceTasks(this.#setting, this.#session, name);
    this.#member = new Member(world, this.#setting.commons, {
      host: this.#session,
      name,
      number: ++this.#setting.commons.members,
      isWell: () => this.isOpen && !this.#wasCut,
      takesFutures: !this.isOfPython, // see `canAsk`
      pickFuture: () => {
        const alive = this.handles.filter((handle) => isAlive(handle) && !handle.isUncertain);
        return alive.length === 0 ? undefined : world.random.pick(alive).future;
      },
      takeFuture: (future) => this.#takeFuture(future),
    });
    world.note(`${name} is connected`);
    // The scheduler that accepted the session could not commit it, and has ended since.
    if (!this.isOfPython && journal?.wasBehind === true && !journal.lists(this.id)) this.crash(false);
  }

  /** Checks that it still has its scheduler: nothing was done to its links. */
  checkConnected(): void {
    if (!this.#isClosed) this.#session?.lifecycle.checkOpen();
  }

  /** Whether it knows that its scheduler is gone. */
  get isLost(): boolean {
    try {
      this.checkConnected();
      return false;
    } catch (error) {
      return error instanceof SchedulerClosed;
    }
  }

  /** Asks for tasks, and for what they need as far as it is not held. Inner tasks are kept by chance. */
  submit(definitions: readonly Definition[], asked: GraphAnnotations, keep: number): void {
    const { limit: _, ...unlimited } = asked;
    const annotations = this.isOfPython ? unlimited : asked; // Python clients have no limits
    const inner: Handle[] = [];
    for (const definition of definitions) {
      for (const one of this.#missing(definition)) inner.push(this.#want(one, annotations, inner));
      this.handles.push(this.#want(definition, annotations, inner));
    }
    const { random } = this.#setting.world;
    for (const handle of inner) {
      if (random.chance(keep)) this.handles.push(handle);
      else handle.future.release();
    }
  }

  /** Whether all values that `definition` needs are held, so that it can be submitted. */
  canSubmit(definition: Definition): boolean {
    const missing = this.#missing(definition);
    return definition.kind !== "data" && missing.every((one) => one.kind !== "data") &&
      [definition, ...missing].every((one) => this.canAsk(one));
  }

  /** Whether a task failed because no Python worker could make its graph: then nobody knows who wants it. */
  isDoubtful(key: Key): boolean {
    return this.isOfPython && this.#setting.unmade.has(key);
  }

  /**
   * Whether it may ask for a task. Python's clients can't tell news of a task that they gave up, or whose
   * graph was refused, from news of the same task that they asked for again: as in Dask.
   */
  canAsk({ key }: Definition): boolean {
    if (!this.isOfPython || !this.#named.has(key)) return true;
    return this.handles.some((one) => one.definition.key === key && isAlive(one) && one.state.ended);
  }

  /** Wants what somebody else made. */
  desire(definition: Definition): void {
    this.#hasDoubts = true;
    this.handles.push(
      this.#hold(definition, this.#given.tasks.desire(definition.key), { isUncertain: true }),
    );
  }

  /** Puts a value on workers. `then` gets its handle. */
  scatter(broadcast: boolean, then?: (handle: Handle) => void): void {
    const scatterer = this.#scatterer;
    if (scatterer === undefined || this.isOfPython) return;
    const { catalogue, isPeaceful } = this.#setting;
    const { value, nbytes } = catalogue.makeData();
    this.#run("scatter", async () => {
      const future = await scatterer.scatter(value, { broadcast, timeout: isPeaceful ? "100s" : "20s" });
      if (this.#isClosed) return future.release();
      const definition = catalogue.addData(future.key, unpackValue(value), nbytes);
      const handle = this.#hold(definition, stateOf(future), {}, future);
      this.handles.push(handle);
      then?.(handle);
    });
  }

  /** Scatters a value, submits tasks that take it, and releases it before they have run. */
  scatterAndUse(): void {
    this.scatter(false, (handle) => {
      const chain = this.#setting.catalogue.makeChain(handle.definition);
      this.#setting.world.note(`${this.role.name} submits ${chain.map(({ key }) => key).join(" ")}`);
      this.submit(chain.slice(-1), {}, 0);
      this.release([handle]);
    });
  }

  /** Submits another task under its reused key, or checks that key's result. */
  reuseKey(): void {
    const side = this.#side;
    if (side === undefined) return;
    const { random } = this.#setting.world;
    if (random.chance(0.8)) side.redefine();
    if (random.chance(0.5)) this.#run("fetch", () => side.checkReused());
  }

  /** Submits a task that must run although nobody waits for it. */
  fireAndForget(): void {
    this.#side?.fireAndForget();
  }

  /** Runs tasks with a limit through crashes of the scheduler. */
  async runLimitedTasks(parts: Omit<LimitedParts, "setting" | "session">): Promise<void> {
    const [setting, session] = [this.#setting, this.#session];
    if (session !== undefined) await runLimitedTasks({ ...parts, setting, session });
  }

  /** Checks and releases its side tasks, once there are no more faults. */
  endSideTasks(): void {
    const side = this.#side;
    side?.noteAcknowledged();
    if (side !== undefined) this.#run("fetch", () => side.checkReused().finally(() => side.release()));
  }

  /** Submits, reads or releases tasks that are not pure. */
  actImpurely(): void {
    const impure = this.#impure;
    if (impure !== undefined) this.#run("fetch", () => impure.act());
  }

  /** Submits, reads, retries or releases tasks that may not rerun. */
  actOnce(): void {
    const once = this.#once;
    if (once !== undefined) this.#run("fetch", () => once.act());
  }

  /** Checks and releases its impure tasks, once there are no more faults. */
  endImpureTasks(): void {
    const impure = this.#impure;
    if (impure !== undefined) this.#run("fetch", () => impure.readAll());
    const once = this.#once;
    if (once !== undefined && this.#setting.profile.once > 0) this.#run("fetch", () => once.readAll());
  }

  /** Checks that no acknowledged write to the queue or the variable is lost. Empties the queue. */
  auditShared(): void {
    const member = this.#member;
    if (member !== undefined) this.#run("share", () => member.audit());
  }

  /** Notes the results that must survive the outage that begins now. */
  noteOutage(): void {
    const { journal, forced, profile } = this.#setting;
    // A result that nobody can fetch is computed again on purpose.
    if (this.#side === undefined || profile.unreachable > 0 || profile.gatherFailures > 0) return;
    for (const handle of this.handles) {
      const { definition: { key, closure }, since, state } = handle;
      if (state.status !== "finished") continue;
      const isHeld = () => this.isOpen && this.handles.includes(handle) && isAlive(handle);
      journal?.noteHeld(key, since, () => isHeld() && closure.isDisjointFrom(forced));
    }
  }

  /**
   * Asks for a task that does not end, for `seconds`. Then the task is cancelled, or its future released, and
   * nothing may wait behind it.
   */
  occupy(definition: Definition, seconds: number): void {
    const { world } = this.#setting;
    world.note(`${this.role.name} submits ${definition.key} for ${seconds.toFixed(2)} s`);
    const { state, future } = this.#want(definition, {}, []);
    const giveUp = () => {
      if (!this.#endless.delete(giveUp) || !this.isOpen) return;
      world.note(`${this.role.name} gives up ${definition.key}`);
      if (world.random.chance(0.5)) {
        this.#hasDoubts = true;
        void this.#given.tasks.cancel([state], { reason: "it does not end" });
      }
      future.release();
    };
    this.#endless.add(giveUp);
    world.schedule(seconds, giveUp);
  }

  /** Gives up all tasks that do not end. */
  endOccupations(): void {
    for (const giveUp of [...this.#endless]) giveUp();
  }

  /** Lets some futures go. */
  release(handles: readonly Handle[]): void {
    const gone = new Set(handles);
    this.handles = this.handles.filter((handle) => !gone.has(handle));
    for (const { future } of gone) future.release();
  }

  /** Gives tasks up. */
  cancel(handles: readonly Handle[], force: boolean): void {
    this.#hasDoubts = true;
    const keys = new Set(handles.map((handle) => handle.definition.key));
    for (const handle of this.handles) {
      if (!handle.definition.closure.isDisjointFrom(keys)) handle.isCancelled = true;
    }
    const states = handles.map((handle) => handle.state);
    this.#run("cancel", () => this.#given.tasks.cancel(states, { force, reason: "by the program" }));
  }

  /** Uses something that programs share. */
  share(): void {
    const member = this.#member;
    if (member !== undefined && !this.#wasCut) this.#run("share", () => member.act());
  }

  /** Lets all events happen, so that nobody waits for them. */
  endWaits(): void {
    const member = this.#member;
    if (member !== undefined) this.#run("share", () => member.happenAll());
  }

  /** Ends all that programs share. */
  endSharing(): void {
    const member = this.#member;
    if (member !== undefined) this.#run("share", () => member.endAll());
  }

  /** Another program shared a Future. */
  #takeFuture(future: Future<unknown>): void {
    const definition = this.#setting.catalogue.get(future.key);
    check(
      definition !== undefined,
      () => `${this.role.name} is given "${future.key}", which nobody submitted`,
    );
    if (this.#isClosed) return future.release();
    // It may have been cancelled for all, or lost, while nobody looked.
    const { forced, scattered, journal, profile } = this.#setting;
    // A journal does not have the graphs of Python's clients that no worker has turned into tasks yet.
    const isUncertain = forced.size + scattered.size > 0 ||
      (journal !== undefined && profile.pythonShare > 0);
    this.handles.push(this.#hold(definition, stateOf(future), { isUncertain }, future));
  }

  /** Runs failed tasks again. */
  retry(handles: readonly Handle[]): void {
    const failed = handles.filter(({ state }) => state.status === "error" && !this.isDoubtful(state.key));
    if (failed.length === 0) return;
    this.#setting.world.note(`${this.role.name} retries ${failed.map(({ state }) => state.key).join(",")}`);
    for (const { definition } of failed) {
      for (const key of definition.closure) this.#setting.journal?.retried.add(key);
    }
    this.#run("retry", () => this.#given.tasks.retry(failed.map(({ state }) => state), undefined));
  }

  /** Has a worker emptied and sent away. */
  retireWorker(address: Address, closeWorkers: boolean): void {
    this.#setting.world.note(`${this.role.name} retires ${address}`);
    this.#setting.journal?.retired.add(address);
    const request = { workers: [address], close_workers: closeWorkers };
    this.#run("retire", () => {
      return this.#given.scheduler.ask(
        SCHEDULER_OPERATIONS.retire_workers,
        request,
        undefined,
        "retire_workers",
      );
    });
  }

  /** Waits for a result, brings it here, and checks it. */
  fetch(handle: Handle): void {
    const session = this.#session;
    if (session === undefined || this.#isClosed || this.isDoubtful(handle.state.key)) return;
    const wasPeaceful = this.#setting.isPeaceful;
    const { definition, state } = handle;
    this.#run("fetch", async () => {
      try {
        const [value] = await session.tasks.fetch([state], undefined);
        this.#checkValue(definition, value);
      } catch (error) {
        // How the task ended is checked where it is reported.
        if (error instanceof TaskError || error instanceof CancelledError) return;
        const { unreachable, gatherFailures, connectionFaults } = this.#setting.profile;
        // A restart alone must not fail a fetch, even if workers are lost with the scheduler.
        const hasFaults = this.#side === undefined || gatherFailures + connectionFaults > 0;
        const mayFail = (!wasPeaceful && hasFaults) || unreachable > 0;
        if (error instanceof CommClosed && mayFail) return; // given up after many tries
        throw error;
      }
    });
  }

  /** The network breaks its stream, or all of its links go dead. A client of this package comes back. */
  breakConnections(isMute: boolean): void {
    const repeatsRequests = this.#side !== undefined;
    if (!repeatsRequests) {
      this.#wasCut = true;
      this.#isCutOff = this.isOfPython;
      this.#leaveCommons();
    }
    for (const comm of [...this.role.comms]) {
      if (isMute) comm.goMute();
      else if (repeatsRequests ? this.#setting.world.random.chance(0.7) : comm.isStream) comm.cut();
    }
  }

  /** Its process dies. */
  crash(isMachineGone: boolean): void {
    this.#isClosed = this.#isGone = this.#wasCut = true;
    this.#setting.world.note(`${this.role.name} dies`);
    this.role.kill(isMachineGone);
    this.#leaveCommons();
    this.#drop();
  }

  #leaveCommons(): void {
    if (this.#member !== undefined) this.#setting.commons.forget(this.#member);
  }

  /** Says goodbye, if there is still somebody to say it to. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = this.#isClosing = true;
    this.#leaveCommons();
    this.#setting.world.note(`${this.role.name} closes`);
    this.#close().catch((error) => this.#setting.world.fail(error));
  }

  async #close(): Promise<void> {
    if (this.#impure !== undefined) await this.#impure.end();
    await this.#session?.close();
    this.#side?.noteAcknowledged();
    this.#drop();
    this.#isClosing = false;
    this.#endIfDone();
  }

  /** Requests that were made before end with the client. */
  #endIfDone(): void {
    if (!this.#isClosed || this.#isClosing || this.#pending > 0 || this.#isGone) return;
    this.#isGone = true;
    this.#setting.world.note(`${this.role.name} is gone`);
    this.#setting.world.whenQuiet(() => this.role.checkEnded());
  }

  /** Futures that are forgotten would be released when memory is cleaned, which no seed decides. */
  #drop(): void {
    for (const { future } of this.handles) future.release();
    this.handles = [];
    this.#side?.release();
  }

  /** A batch left for the scheduler. */
  onSent(batch: readonly ClientStreamMessage[]): void {
    for (const message of batch) {
      if (message.op === "update-data") this.#name(Object.keys(message.who_has) as Key[]);
      if (message.op === "client-desires-keys") this.#name(message.keys);
      if (message.op !== "update-graph") continue;
      if ("keys" in message) this.#name([...message.keys as ReadonlySet<Key>]); // of a client of Python's
      else for (const { tasks } of message.groups) this.#name(tasks.map(([key]) => key));
    }
  }

  #name(keys: readonly Key[]): void {
    for (const key of keys) this.#named.add(key);
  }

  /** The scheduler was asked to give a value to workers. */
  onScatter(keys: readonly Key[]): void {
    this.#name(keys);
  }

  /** A batch of reports arrived. */
  onReports(batch: readonly ClientReport[]): void {
    if (this.#isClosed) return;
    for (const report of batch) {
      const keys = "key" in report ? [report.key] : "keys" in report ? report.keys : [];
      for (const key of keys) {
        check(this.#named.has(key), () => `${this.role.name} is told of "${key}", which it never named`);
      }
      if (report.op === "key-in-memory") this.#checkReport(report.key, report.result);
      if (report.op === "adjust-heartbeat-interval") this.answers++;
    }
    this.#setting.world.whenQuiet(() => {
      for (const handle of this.handles) this.checkEnd(handle);
      this.#side?.checkReported();
      this.#impure?.noteReports();
    });
  }

  /** Whether a future may be cancelled though this program did not cancel it. */
  #mayBeCancelled({ definition, isUncertain, since, state }: Handle): boolean {
    const { forced, scattered, unmade, journal } = this.#setting;
    if (journal !== undefined && journal.disk.failedAt > -Infinity) {
      if (REFUSALS.some((text) => state.reason?.includes(text))) return true;
      if (journal.wasBehind && state.reason?.includes("while it could not write its journal")) return true;
    }
    // As in Dask, one lost input cancels the whole graph of a client of Python's.
    const isGraphLost = state.reason === "lost dependencies";
    if (isGraphLost && (this.#hasDoubts || unmade.size + forced.size + scattered.size > 0)) return true;
    if (!unmade.isDisjointFrom(definition.closure)) return true;
    for (const key of definition.closure) {
      if ((forced.get(key) ?? -Infinity) >= since) return true;
      // It can't be made again.
      if (!scattered.has(key)) continue;
      if (journal === undefined) { if (!this.#scheduler.machine.tasks.has(key)) return true; }
      else if (journal.wasBehind || journal.mayBeLost(definition.closure)) return true;
      // A task that is retried needs its released input again.
      else if (!definition.closure.isDisjointFrom(journal.retried)) return true;
    }
    return isUncertain;
  }

  /** Checks that all that was cancelled ended so. */
  checkCancelled(): void {
    for (const handle of this.handles) {
      const { definition: { key, closure }, state, isCancelled } = handle;
      // If the report of a cancellation is lost with its connection, the old Future follows the new task.
      if (this.#side !== undefined && !closure.isDisjointFrom(this.#resubmitted)) continue;
      const isRight = !isCancelled || state.status === "cancelled" || this.#mayBeCancelled(handle);
      check(isRight, () => `${this.role.name}: "${key}" was cancelled, and is ${state.status}`);
    }
  }

  /** Checks that a future ended as it may. */
  checkEnd(handle: Handle): void {
    const { definition, state } = handle;
    const name = `${this.role.name}: "${definition.key}"`;
    if (this.#isClosed || this.#isCutOff) return;
    if (state.status === "finished") {
      check(!this.#setting.catalogue.isDoomed(definition), () => `${name} finished, and can't`);
      if (state.result !== undefined) this.#checkValue(definition, deserializeInline(state.result));
    } else if (state.status === "error") {
      check(isRightError(definition, state, this.#setting), () => {
        return `${name} failed wrongly: ${errorText(state.exception)}`;
      });
    } else if (state.status === "cancelled") {
      check(
        handle.isCancelled || this.#mayBeCancelled(handle),
        () => `${name} is cancelled: ${state.reason}`,
      );
    }
  }

  get #given(): Session {
    check(this.#session !== undefined, () => `${this.role.name} is not connected`);
    return this.#session;
  }

  /** Runs a request of the program. It may fail while things go wrong, and if the client ends. */
  #run(what: string, request: () => Promise<unknown>): void {
    const wasPeaceful = this.#setting.isPeaceful;
    this.#pending++;
    request().catch((error) => {
      if (error instanceof SimulationFailure && this.#side !== undefined) this.#setting.world.fail(error);
      if (this.#isClosed || this.#isCutOff) return;
      this.#setting.world.note(`${this.role.name} can't ${what}: ${String(error)}`);
      const isRepeated = this.#side !== undefined && what === "share" && isConnectionFailure(error);
      if (wasPeaceful || what === "fetch" || isRepeated) this.#setting.world.fail(error);
    }).finally(() => {
      this.#pending--;
      this.#endIfDone();
    });
  }

  /**
   * What `definition` takes, directly or by way of tasks that are not held, in an order in which it can be
   * submitted.
   */
  #missing(definition: Definition, found: Definition[] = []): Definition[] {
    for (const one of definition.dependencies) {
      if (this.#isHeld(one.key) || found.includes(one)) continue;
      this.#missing(one, found);
      found.push(one);
    }
    return found;
  }

  #isHeld(key: Key): boolean {
    return this.handles.some((handle) => handle.definition.key === key && isAlive(handle));
  }

  /** A future for a task to take: the latest that is alive, or by chance one that is cancelled. */
  #inputOf(one: Definition, given: readonly Handle[]): Handle[] {
    const held = [...this.handles, ...given].filter(({ definition }) => definition === one);
    const alive = held.findLast((handle) => isAlive(handle));
    const cancelled = this.#setting.world.random.chance(0.1)
      ? held.find((handle) => !isAlive(handle))
      : undefined;
    return [cancelled ?? alive ?? held.at(-1) ?? []].flat();
  }

  #want(definition: Definition, annotations: GraphAnnotations, given: readonly Handle[]): Handle {
    const { key, dependencies } = definition;
    if (
      this.handles.some((one) => one.state.key === key && one.isCancelled && one.state.status !== "cancelled")
    ) {
      this.#resubmitted.add(key);
    }
    const references = referencesOf(definition);
    // Its Python worker tells the scheduler which tasks of a client of Python's are not Python's.
    const isPickled = this.isOfPython || definition.runtime === "python";
    const spec = isPickled ? pythonTask(key, NO_ARGUMENTS, dependencies.map((one) => one.key)) : NO_ARGUMENTS;
    const row: TaskRow = [key, spec, references];
    const hash = isPickled ? PYTHON_FUNCTION.hash : definition.hash;
    const body = isPickled ? PYTHON_FUNCTION.body : bodyOf(hash);
    const inputs = dependencies.flatMap((one) => this.#inputOf(one, given));
    const futures = inputs.map(({ future }) => future);
    const state = this.#given.tasks.submit({ hash, body }, row, annotations, ownStates(this.#given, futures));
    return this.#hold(definition, state, {
      isCancelled: inputs.some((input) => !isAlive(input)),
      isUncertain: inputs.some((input) => input.isUncertain && input.state.status === "pending"),
    });
  }

  #hold(
    definition: Definition,
    state: KeyState,
    { isCancelled = false, isUncertain = false }: Partial<Handle>,
    future: Future<unknown> = this.#given.tasks.future(state),
  ): Handle {
    this.#name([definition.key]); // what is still to be sent counts as well
    return { definition, state, future, since: this.#setting.world.now, isUncertain, isCancelled };
  }

  #checkReport(key: Key, result: Uint8Array | undefined): void {
    const definition = this.#setting.catalogue.get(key);
    const isFixed = this.#side?.reusedKey !== key && !this.#setting.catalogue.isImpure(key);
    if (definition !== undefined && result !== undefined && isFixed) {
      this.#checkValue(definition, deserializeInline(result));
    }
  }

  #checkValue(definition: Definition, value: unknown): void {
    const number = unpackValue(value);
    const expected = this.#setting.catalogue.expected(definition);
    check(number === expected, () => {
      return `${this.role.name}: "${definition.key}" is ${number}, and must be ${expected}`;
    });
  }
}

function isAlive({ isCancelled, state }: Handle): boolean {
  return !isCancelled && state.status !== "cancelled";
}

/** Whether an error is one that a task it depends on, or the death of its workers, explains. */
function isRightError(definition: Definition, state: KeyState, setting: Setting): boolean {
  const text = errorText(state.exception);
  const isDivided = setting.profile.unreachable > 0 || setting.profile.gatherFailures > 0;
  for (const key of definition.closure) {
    const { kind } = setting.catalogue.get(key) ?? { kind: "ok" };
    if ((kind === "fails" || kind === "flaky") && text === errorTextOf(key)) return true;
    const isKilled = setting.deaths > setting.profile.allowedFailures;
    if (isKilled && text.startsWith(`Attempted to run task "${key}"`)) return true;
    const isUnmade = text.startsWith("No Python worker could materialize this graph");
    const { graphFailures, churn } = setting.profile;
    if (isUnmade && (graphFailures > 0 || churn > 0 || setting.deaths > 0)) return true;
    if (isDivided && text.startsWith(`Cannot run task "${key}": its input `)) return true;
  }
  return false;
}

function errorText(exception: unknown): string {
  return decodeError(exception).message;
}
