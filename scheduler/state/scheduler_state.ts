/**
 * The scheduler as a pure state machine: stimuli in, effects out. It mirrors `SchedulerState` and the stimuli
 * of `distributed/scheduler.py`; it knows neither sockets nor clocks.
 */

import { assert } from "../../internal/assert.ts";
import type { StoryEntry } from "../../runtime/machine/story.ts";
import { StringMap, StringSet } from "../../internal/collections/string_map.ts";
import type { Address, ClientId, Key } from "../../protocol/messages/types/field_validators.ts";
import type { Versions } from "../../protocol/messages/types/cluster_info.ts";
import type { WaitingFacts } from "../../protocol/messages/types/cluster_info.ts";
import type { Runtime } from "../../protocol/messages/types/run_spec.ts";
import { expireClient, expiredClients } from "./features/disconnected_clients/disconnected_clients.ts";
import { joinCancellations } from "./handlers/client_stimuli.ts";
import { noteTime } from "./handlers/clock_jumps.ts";
import { dump } from "./views/dump.ts";
import { checkIdle, idleDeadline } from "./features/timeouts/idle_timeout.ts";
import type { Effects } from "./model/effects.ts";
import { isDrained } from "./features/retirement/drained_workers.ts";
import type { Extension } from "./model/extension.ts";
import { type Afterwards, SchedulerMachine, type SchedulerStateOptions } from "./model/scheduler_machine.ts";
import { heartbeatInterval } from "./handlers/worker_membership.ts";
import { totalOccupancy } from "./placement/worker_load.ts";
import { sendFollowers } from "./dispatch/chain_pipelining.ts";
import { mayHaveFreed, willFree } from "./dispatch/worker_accounting.ts";
import { RequestError } from "./model/extension_requests.ts";
import { startDueRetries } from "./features/retries/retries.ts";
import { holders } from "./dispatch/task_messages.ts";
import { drainedWorkers, finishRetirement, retirementDeadline, workersToRetire } from "./features/retirement/retirements.ts";
import type { RetireOptions } from "./model/retirement.ts";
import { removeSilent, silenceDeadline, silentWorkers } from "./features/timeouts/worker_ttl.ts";
import { type SchedulerSnapshot, snapshot } from "./views/snapshot.ts";
import { isolationDeadline } from "./placement/suspects.ts";
import { stealTasks } from "./features/stealing/work_stealing.ts";
import { endExpiredStalls } from "./handlers/expired_workers.ts";
import { warnOfStalls } from "./features/stalls/stall_warnings.ts";
import { unrunnableByReason } from "./features/stalls/unrunnable_tasks.ts";
import { causeOf, handleClient, handleStimulus } from "./stimuli.ts";
import type { SchedulerStimulus } from "./model/stimulus.ts";
import { type MonitoringCounts, tallyOf } from "./views/monitoring_counts.ts";
import type { TaskFailure } from "./model/task_details.ts";
import { describeTask, type TaskDescription } from "./views/task_info.ts";
import { State, type StateName } from "./model/task_state.ts";
import { fillSlots, runTransitions } from "./transitions/transitions.ts";
import { validateMachine } from "./transitions/validate.ts";
import { answerWaits, waitDeadline } from "./features/timeouts/worker_waits.ts";
import { handleWorker, isLate } from "./handlers/worker_stimuli.ts";
import { expiryText, factsOf, type WorkerDescription, type WorkerState } from "./model/worker_state.ts";
import { JournalHandler } from "./features/journal/journal_handler.ts";
import { absentWorkers, REJOIN_SECONDS, removeAbsent, replacedWorkers } from "./features/journal/absent_workers.ts";

/** Returns the internal state of a {@linkcode SchedulerState}, for tests and invariant checks. */
export let machineOf: (state: SchedulerState) => SchedulerMachine;

/**
 * The scheduler's state and decisions. {@linkcode SchedulerState.handle} is the only way to change them. If
 * it throws, that is a bug, and the machine is unusable afterwards.
 */
export class SchedulerState {
  static {
    machineOf = (state) => state.#machine;
  }
  readonly #machine: SchedulerMachine;
  readonly #journal: JournalHandler;

  /** Creates a scheduler without workers and clients. It owns its extensions; schedulers can't share them. */
  constructor(options: SchedulerStateOptions, extensions: readonly Extension[]) {
    this.#machine = new SchedulerMachine(options, extensions);
    this.#journal = new JournalHandler(this.#machine);
  }

  /**
   * Handles stimuli in order, then the deadlines that are due at `now`. Returns the effects.
   *
   * @param now Seconds since the epoch.
   */
  handle(stimuli: readonly SchedulerStimulus[], now: number): Effects {
    const m = this.#machine;
    noteTime(m, now);
    // hot: per batch
    for (let i = 0; i < stimuli.length; i++) this.#handleOne(stimuli[i] as SchedulerStimulus, now);
    if (m.replicasChanged) m.extensions.copiesChanged(m);
    for (const ws of silentWorkers(m, now)) this.#settle(removeSilent(m, ws, now));
    if (m.retirements.size === 0) m.replicasChanged = false;
    else for (const retired of drainedWorkers(m, now)) this.#settle(finishRetirement(m, retired));
    for (const cs of expiredClients(m, now)) this.#settle(expireClient(m, cs, now));
    if (now >= m.rejoinDeadline) {
      m.rejoinDeadline = Infinity;
      for (const ws of absentWorkers(m)) {
        m.emit({ event: "worker-absent", worker: ws.address, seconds: REJOIN_SECONDS });
        this.#settle(removeAbsent(m, ws, now));
      }
    }
    if (now >= m.pauses.deadline) this.#settle(startDueRetries(m, now));
    if (now >= m.limiters.deadline) this.#settle(m.begin(`limit-${now}`, now));
    if (now >= isolationDeadline(m)) this.#settle(m.begin(`isolation-${now}`, now));
    answerWaits(m, now);
    this.#tickExtensions(now);
    stealTasks(m, now);
    const expired = warnOfStalls(m, now);
    if (expired.length > 0) this.#settle(endExpiredStalls(m, expired, now));
    checkIdle(m, now);
    assert(
      m.recommendations.pop() === undefined,
      "Recommended transitions are still pending at the end of a batch",
    );
    const commit = this.#journal.takeCommit(now);
    const { toWorker, toClient } = this.#journal.takeMessages();
    const { answers, events } = m.takeAnswers();
    return { answers, toWorker, toClient, events, commit, nextDeadline: this.#nextDeadline() };
  }

  /** Answers expired requests, and ticks the extensions whose deadline has passed. */
  #tickExtensions(now: number): void { // hot: per batch
    const m = this.#machine;
    if (now < m.requests.deadline && now < m.extensions.deadline) return;
    m.begin(`tick-${now}`, now);
    for (const [ask, giveUp] of m.requests.takeDue(now)) {
      try {
        m.reply(ask, giveUp());
      } catch (error) {
        if (!(error instanceof RequestError)) throw error;
        m.refuse(ask, error);
      }
    }
    m.extensions.tick(m);
    this.#settle(undefined);
  }

  #nextDeadline(): number | null {
    const m = this.#machine;
    const next = Math.min(
      silenceDeadline(m),
      retirementDeadline(m),
      waitDeadline(m),
      m.away.deadline,
      m.rejoinDeadline,
      this.#journal.deadline,
      m.pauses.deadline,
      m.limiters.deadline,
      isolationDeadline(m),
      m.requests.deadline,
      m.extensions.deadline,
      idleDeadline(m),
      m.stealing.deadline,
      m.stranded.checkAt,
    );
    assert(!Number.isNaN(next), "The next deadline is NaN");
    return next === Infinity ? null : next;
  }

  #handleOne(stimulus: SchedulerStimulus, now: number): void {
    const m = this.#machine;
    if (stimulus.op === "worker-messages") {
      const ws = m.workers.get(stimulus.worker);
      if (ws === undefined) return;
      const last = stimulus.messages.at(-1);
      for (const message of stimulus.messages) { // hot: per task
        ws.lastSeen = now;
        m.begin(causeOf(message), now);
        handleWorker(m, ws, message);
        // After a result in the middle of a batch, only run the transitions. Queued tasks are sent once after
        // consecutive results, which is faster than after each result.
        if (message.op === "task-finished" && message !== last) runTransitions(m);
        else this.#settle(undefined);
      }
    } else if (stimulus.op === "client-messages") {
      m.clientBatches++;
      for (const message of joinCancellations(stimulus.messages)) {
        const cs = m.clients.get(stimulus.client);
        if (cs === undefined) return;
        cs.lastSeen = now;
        m.begin(`${message.op}-${m.clientBatches}`, now);
        this.#settle(handleClient(m, cs, message));
      }
    } else if (stimulus.op !== "tick") {
      if (stimulus.op === "add-worker" && stimulus.isRejoining !== true) {
        m.begin(`add-worker-${now}`, now);
        const replaced = replacedWorkers(m, stimulus);
        if (replaced === undefined) return;
        for (const ws of replaced) this.#settle(removeAbsent(m, ws, now));
      }
      const unhandled = this.#journal.handle(stimulus, now);
      this.#settle(unhandled === undefined ? undefined : handleStimulus(m, unhandled, now));
    }
  }

  /** Runs the recommended transitions, sends tasks to workers that have room, and calls `afterwards`. */
  #settle(afterwards: Afterwards): void { // hot: per task
    const m = this.#machine;
    if (m.appearedKeys.length > 0) {
      const keys = m.appearedKeys;
      m.appearedKeys = [];
      m.extensions.keysAppeared(m, keys);
    }
    runTransitions(m);
    fillSlots(m);
    assert(
      m.appearedKeys.length === 0,
      "A task that an extension is waiting for was created during transitions, which must not create tasks",
    );
    if (afterwards !== undefined) {
      afterwards();
      // Run transitions again, because the callback may have released tasks, as when a client has left.
      runTransitions(m);
      fillSlots(m);
    }
    if (m.placed.length > 0) sendFollowers(m);
  }

  /** Whether the scheduler has a journal. */
  get hasJournal(): boolean {
    return this.#machine.journal !== null;
  }

  /** Whether the journal's last commit succeeded; undefined without a journal. */
  get isJournalWritable(): boolean | undefined {
    const { journal } = this.#machine;
    return journal === null ? undefined : journal.refusal === undefined;
  }

  /** Why new work is refused, while the journal can't be written. */
  get journalRefusal(): string | undefined {
    return this.#machine.journal?.refusal;
  }

  /** Number of registered workers. */
  get workerCount(): number {
    return this.#machine.workers.size;
  }

  /** Number of registered clients. */
  get clientCount(): number {
    return this.#machine.clients.size;
  }

  /** Threads of all workers. */
  get totalNthreads(): number {
    let count = 0;
    for (const pool of this.#machine.pools) count += pool.nthreads;
    return count;
  }

  /** Seconds of work that was assigned to workers. */
  get totalOccupancy(): number {
    let seconds = 0;
    for (const pool of this.#machine.pools) seconds += totalOccupancy(this.#machine, pool);
    return seconds;
  }

  /** Number of ready tasks that wait for a worker. */
  get queuedCount(): number {
    return this.#machine.queuedCount;
  }

  /** Number of transitions so far. If it does not grow, no task is making progress. */
  get transitionCount(): number {
    return this.#machine.transitionCounter;
  }

  /** Whether no task waits or runs (`check_idle`). */
  get isIdle(): boolean {
    return this.#machine.isIdle;
  }

  /** Seconds between a worker's heartbeats. */
  get heartbeatInterval(): number {
    return heartbeatInterval(this.#machine.workers.size);
  }

  /** Whether a worker with this address is registered. */
  hasWorker(address: Address): boolean {
    return this.#machine.workers.has(address);
  }

  /** Whether the journal lists a worker with this address that has not rejoined since the restart. */
  isAbsent(address: Address): boolean {
    return (this.#machine.workers.get(address)?.backlog ?? null) !== null;
  }

  /** Says that a worker's certificate has expired, and what to do; undefined if it has not. */
  whyExpired(address: Address): string | undefined {
    const ws = this.#machine.workers.get(address);
    return ws?.isExpired === true ? expiryText(ws) : undefined;
  }

  /** Returns the identity in the certificate with which a worker registered; null if there is none. */
  ownerOf(address: Address): string | null {
    return this.#machine.workers.get(address)?.info.owner ?? null;
  }

  /** Whether a worker's name is a number. Python distinguishes the name 7 from "7". */
  isNumbered(address: Address): boolean {
    return this.#machine.workers.get(address)?.info.isNumbered === true;
  }

  /** Whether a client with this name is registered. */
  hasClient(client: ClientId): boolean {
    return this.#machine.clients.has(client);
  }

  /** Whether a client wants the result or value of a key. */
  isWanted(key: Key, client: ClientId): boolean {
    const cs = this.#machine.clients.get(client);
    return cs !== undefined && this.#machine.tasks.get(key)?.whoWants.has(cs) === true;
  }

  /** Whether others want a key of a client's graphs that have no tasks yet. */
  hasSharedPromises(client: ClientId): boolean {
    const cs = this.#machine.clients.get(client);
    return cs !== undefined && this.#machine.promised.areShared(cs);
  }

  /** Whether values may be scattered to a worker: it is registered, and has not been drained. */
  acceptsScatteredValues(worker: Address): boolean {
    const ws = this.#machine.workers.get(worker);
    return ws !== undefined && !isDrained(this.#machine, ws);
  }

  /**
   * Whether a `free-keys` message may delete a value that was scattered to a worker. `frees` is the number of
   * orders to free keys that the worker had processed when the value arrived.
   */
  willFree(worker: Address, key: Key, frees: number): boolean {
    const ws = this.#machine.workers.get(worker);
    return ws !== undefined && (willFree(ws, key, frees) || mayHaveFreed(ws, frees));
  }

  /** Whether a worker was recently told to free a value. */
  wasToldToFree(worker: Address, key: Key): boolean {
    return this.#machine.workers.get(worker)?.freeing.has(key) === true;
  }

  /** Returns how many keys a worker was told to free. */
  freesOf(worker: Address): number {
    return this.#machine.workers.get(worker)?.frees ?? 0;
  }

  /**
   * Returns the workers of a runtime, without creating a pool for that runtime. Queries must not change the
   * state, because they are not part of a recording and so are not replayed.
   */
  #workersOf(runtime: Runtime): readonly WorkerState[] {
    return this.#machine.pools.find((pool) => pool.runtime === runtime)?.workers ?? [];
  }

  /**
   * Returns the address of the least busy worker of a runtime that is not among `others`. Running workers
   * with a recent heartbeat are preferred. Next come running workers whose heartbeat is late (a task may be
   * holding Python's GIL), and last paused or retiring workers. Only the first four candidates are compared,
   * because each worker that is chosen to turn a graph into tasks starts an extra process for that.
   */
  leastBusy(runtime: Runtime, others: ReadonlySet<Address>, now: number): Address | undefined {
    const left = this.#workersOf(runtime).filter(({ address }) => !others.has(address));
    const running = left.filter(({ status }) => status === "running");
    const onTime = running.filter((ws) => !isLate(this.#machine, ws, now));
    let found: WorkerState | undefined;
    for (const ws of ([onTime, running].find(({ length }) => length > 0) ?? left).slice(0, 4)) {
      if (found === undefined || ws.busy < found.busy) found = ws;
    }
    return found?.address;
  }

  /**
   * Returns the Python worker that is most likely to have a module that the workers in `tried` lack: one that
   * the graph's tasks are restricted to (`names`), else one with other resources, else one on another host.
   */
  otherReader(tried: ReadonlySet<Address>, names: readonly string[]): Address | undefined {
    const { workersByName } = this.#machine;
    const workers = this.#workersOf("python");
    const failed = workers.filter(({ address }) => tried.has(address));
    const left = workers.filter(({ address }) => !tried.has(address));
    const named = new Set(names.flatMap((name) => [...workersByName.get(name) ?? []]));
    const kindOf = ({ resources }: WorkerState) => Object.keys(resources).sort().join();
    const found = left.find((ws) => named.has(ws)) ??
      left.find((ws) => failed.every((other) => kindOf(other) !== kindOf(ws))) ??
      left.find((ws) => failed.every(({ host }) => host !== ws.host)) ?? left[0];
    return found?.address;
  }

  /** Returns the bytes that a worker had left under its memory limit at its last heartbeat, or `Infinity`. */
  freeMemory(worker: Address): number {
    const ws = this.#machine.workers.get(worker);
    return ws?.memoryLimit ? ws.memoryLimit - (ws.metrics?.memory ?? 0) : Infinity;
  }

  /** Returns the workers of a runtime, or of all, with the addresses of their nannies. */
  members(
    runtime?: Runtime,
  ): { readonly address: Address; readonly name: string; readonly nanny: Address | null }[] {
    const found = [];
    for (const { address, name, info, pool } of this.#machine.workers.values()) {
      if (runtime === undefined || pool.runtime === runtime) {
        found.push({ address, name, nanny: info.nanny ?? null });
      }
    }
    return found;
  }

  /** Numbers of tasks and graphs that no worker can run, by reason. */
  get stranded(): WaitingFacts[] {
    return unrunnableByReason(this.#machine);
  }

  /** Returns the software versions that the workers of a runtime reported, ordered by worker address. */
  versionsOf(runtime: Runtime): Versions[] {
    return this.#workersOf(runtime).flatMap(({ info }) => info.versions ?? []);
  }

  /**
   * Finds the processing tasks that are among `keys`, or that the tasks with these keys are waiting for.
   * Returns their keys by worker. If `keys` is null, maps every worker to null.
   */
  runningFor(keys: readonly Key[] | null): Map<Address, Key[] | null> {
    const { workers, tasks } = this.#machine;
    if (keys === null) return new Map(Array.from(workers.keys(), (address) => [address, null]));
    const found = new StringMap<Address, Key[]>();
    const seen = new Set(keys.flatMap((key) => tasks.get(key) ?? []));
    for (const ts of seen) { // also visits tasks added during the loop
      if (ts.state === State.WAITING) { for (const dts of ts.dependencies) seen.add(dts); }
      if (ts.processingOn === null) continue;
      const { address } = ts.processingOn;
      const running = found.get(address);
      if (running === undefined) found.set(address, [ts.key]);
      else running.push(ts.key);
    }
    return found;
  }

  /** Returns the address of the worker that a task is assigned to; undefined if there is none. */
  runnerOf(key: Key): Address | undefined {
    return this.#machine.tasks.get(key)?.processingOn?.address;
  }

  /** Returns the first `most` keys that a client wants; none if it is unknown. */
  wantedBy(client: ClientId, most: number): Key[] {
    return [...(this.#machine.clients.get(client)?.wantsWhat ?? []).values().take(most)].map(({ key }) =>
      key
    );
  }

  /** Yields information about the first `most` workers, in the order of their registration. */
  *describeWorkers(most = Infinity): IterableIterator<WorkerDescription> {
    let yielded = 0;
    for (const ws of this.#machine.workers.values()) {
      if (yielded++ >= most) return;
      yield factsOf(ws);
    }
  }

  /** Sum of the workers' memory limits, in bytes. */
  get totalMemory(): number {
    let bytes = 0;
    for (const ws of this.#machine.workers.values()) bytes += ws.memoryLimit;
    return bytes;
  }

  /** Returns the threads of each worker: of all, or of those with one of these addresses or names. */
  ncores(names?: readonly string[] | null): Map<Address, number> {
    const found = new StringMap<Address, number>();
    for (const [address, ws] of this.#workers(names)) if (ws !== undefined) found.set(address, ws.nthreads);
    return found;
  }

  /**
   * Returns the addresses of the workers that hold each result. An unknown key has none. Without keys: all
   * results.
   */
  whoHas(keys?: readonly Key[] | null): Map<Key, readonly Address[]> {
    const found = new StringMap<Key, readonly Address[]>();
    for (const key of keys ?? this.#machine.tasks.keys()) {
      // Skip duplicates, because a peer can name a key many times.
      if (!found.has(key)) found.set(key, this.holdersOf(key));
    }
    return found;
  }

  /** Whether there is a task or a value with this key. */
  hasTask(key: Key): boolean {
    return this.#machine.tasks.has(key);
  }

  /** Returns the address of the worker with this address or name; `undefined` if there is none. */
  workerNamed(name: string): Address | undefined {
    const { workers, workersByName } = this.#machine;
    return (workers.get(name as Address) ?? workersByName.named(name))?.address;
  }

  /** Whether a worker has this address, name or host. */
  isNamed(name: string): boolean {
    return this.#machine.workersByName.has(name);
  }

  /** Returns the addresses of the workers that hold a result; none for an unknown key. */
  holdersOf(key: Key): readonly Address[] { // hot: per request
    const ts = this.#machine.tasks.get(key);
    return ts === undefined ? [] : holders(ts);
  }

  /**
   * Lazily yields the holders of every result, like {@linkcode SchedulerState.whoHas}. State may change
   * between items.
   */
  *allHolders(): Generator<readonly [Key, readonly Address[]], undefined> {
    for (const [key, ts] of this.#machine.tasks) yield [key, holders(ts)];
  }

  /**
   * Returns the keys of the results that each worker holds. An unknown worker has none. Without addresses or
   * names: all workers.
   */
  hasWhat(names?: readonly string[] | null): Map<Address, Key[]> {
    const found = new StringMap<Address, Key[]>();
    for (const [address, ws] of this.#workers(names)) {
      found.set(address, Array.from(ws?.hasWhat ?? [], (ts) => ts.key));
    }
    return found;
  }

  /**
   * Returns the keys of the tasks that were assigned to each worker. An unknown worker has none. Without
   * addresses or names: all workers.
   */
  processing(names?: readonly string[] | null): Map<Address, Key[]> {
    const found = new StringMap<Address, Key[]>();
    for (const [address, ws] of this.#workers(names)) {
      found.set(address, Array.from(ws?.processing ?? [], (ts) => ts.key));
    }
    return found;
  }

  /**
   * Yields workers with their addresses: all, or those whose address, name or host is in `names`. An unknown
   * name yields no worker (`Scheduler.coerce_address`). Each worker is yielded once however often it is
   * named, because callers list all of its keys.
   */
  *#workers(names: readonly string[] | null = null): IterableIterator<[Address, WorkerState | undefined]> {
    const { workers, workersByName } = this.#machine;
    if (names === null) return yield* workers;
    const yielded = new Set<WorkerState>();
    for (const name of new StringSet(names)) {
      const exact = workers.get(name as Address);
      const found = exact === undefined ? workersByName.get(name) : [exact];
      if (found === undefined) yield [name as Address, undefined];
      for (const ws of found ?? []) {
        if (yielded.has(ws)) continue;
        yielded.add(ws);
        yield [ws.address, ws];
      }
    }
  }

  /** Returns the counts of workers and tasks for monitoring. */
  tally(): MonitoringCounts {
    return tallyOf(this.#machine);
  }

  /** Returns information about a task; undefined if it is not known. */
  describeTask(key: Key): TaskDescription | undefined {
    return describeTask(this.#machine, key);
  }

  /**
   * Returns the most recent task errors, newest first, including those of tasks that were since forgotten.
   */
  latestFailures(): TaskFailure[] {
    return this.#machine.failures.list();
  }

  /** Returns the number of tasks in each state, by the name of the tasks (`get_task_prefix_states`). */
  prefixStates(): Record<string, Record<string, number>> {
    return Object.fromEntries(this.#machine.groups.countsByName());
  }

  /** Returns the bytes of the results that workers hold, by the name of the tasks. */
  prefixBytes(): Record<string, number> {
    return Object.fromEntries(this.#machine.groups.bytesByName());
  }

  /**
   * Returns the addresses of the workers that {@linkcode Retire} would drain now.
   *
   * @throws {TypeError} If the options contradict each other.
   */
  workersToRetire(options: RetireOptions): Address[] {
    return workersToRetire(this.#machine, options).map(({ address }) => address);
  }

  /**
   * Returns the latest transitions of a task or of a stimulus, or without an argument all of them; oldest
   * first.
   */
  story(keyOrStimulus?: string): StoryEntry<StateName>[] {
    return this.#machine.story.of(keyOrStimulus);
  }

  /** Returns the transitions since the last call; see `Story.takeNewEntries`. */
  takeNewEntries(): readonly StoryEntry<StateName>[] {
    return this.#machine.story.takeNewEntries();
  }

  /** Returns a copy of the whole state as plain data. Its order depends only on the stimuli. */
  snapshot(): SchedulerSnapshot {
    return snapshot(this.#machine);
  }

  /** Returns the whole state in Dask's dump format, without the fields named in `exclude`. */
  dump(exclude: readonly string[] = []): Readonly<Record<string, unknown>> {
    return dump(this.#machine, new Set(exclude));
  }

  /**
   * Checks all invariants.
   *
   * @throws {AssertionError} If one does not hold, with the story of the task.
   */
  validateState(): void {
    validateMachine(this.#machine);
  }
}
