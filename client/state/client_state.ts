/**
 * The client's state machine, which tracks the keys that the client holds Futures of. Stimuli in, effects
 * out; no I/O, no clock.
 *
 * Mirrors `FutureState` and the `_handle_*` methods of distributed/client.py.
 */

import { assert, assertTask, unreachable } from "../../internal/assert.ts";
import { StringMap } from "../../internal/collections/string_map.ts";
import {
  awaitedKeys,
  type ClientStreamMessage,
} from "../../protocol/messages/streams/client_to_scheduler.ts";
import type {
  CancelledKeys,
  CheckReads,
  Durable,
  KeyInMemory,
  StillWanted,
} from "../../protocol/messages/streams/scheduler_to_client.ts";
import type { ClientId, FunctionHash, Key } from "../../protocol/messages/types/field_validators.ts";
import { isKeyInUse } from "../../protocol/messages/types/keys.ts";
import { Cancellations, reasonByInput } from "./cancellations.ts";
import type { ClientEffects } from "./effects.ts";
import { FunctionRefcounts } from "./function_refcounts.ts";
import { type FutureStatus, KeyRecord, KeyRef, type KeyRefId, type KeyState } from "./key_state.ts";
import { Outbox } from "./outbox.ts";
import { isHeartbeat, ResendBuffer } from "./resend_buffer.ts";
import type {
  Abort,
  Announce,
  Cancel,
  ClientStimulus,
  Desire,
  EndRead,
  Interrupt,
  RetryAnswer,
  Submit,
  Unsendable,
} from "./stimulus.ts";
import { validate } from "./validate.ts";

const NONE: readonly never[] = [];

const RESTARTED = "the cluster was restarted";
const UNCOMMITTED = "the scheduler restarted while it could not write its journal, and has no record of " +
  "results that this program has read. Tasks that run again could contradict them, so submit the work again";
const MISSED = "it was cancelled while the client was disconnected from the scheduler";

/** Options of the client's state machine. */
export interface ClientStateOptions {
  /** The id under which the client is registered with the scheduler. */
  readonly client: ClientId;
  /** Time between two heartbeats, in the unit of `now`. Each heartbeat also releases unused functions. */
  readonly heartbeat: number;
  /** Start time of the first heartbeat interval. */
  readonly now: number;
  /**
   * Whether the scheduler acknowledges messages by sequence number (`docs/internals/wire.md`). Dask's does
   * not: a report about a released task, other than a cancellation, can then be mistaken for one about its
   * resubmission. Default: true.
   */
  readonly sendsAcks?: boolean;
  /**
   * Whether the scheduler keeps this client's keys if the connection breaks. Messages are then retained until
   * they are acknowledged. Default: false.
   */
  readonly mayResume?: boolean;
  /**
   * Whether the session survives a restart of the scheduler. A message then counts as answered, and is no
   * longer retained, only when the scheduler has committed it. Default: false.
   */
  readonly isJournaled?: boolean;
  /** Whether invariants are checked after each call of `ClientState.handle`. Default: false. */
  readonly validate?: boolean;
}

/** A copy of the client's state, for inspection. */
export interface ClientSnapshot {
  /** The keys that the client holds, in the order of their requests. */
  readonly keys: readonly { readonly key: Key; readonly status: FutureStatus; readonly futures: number }[];
  /**
   * The functions that the scheduler stores for this client, with the number of key references that use each.
   */
  readonly functions: ReadonlyMap<FunctionHash, number>;
  /** Number of messages that wait for a `flush`. */
  readonly waiting: number;
}

/**
 * The keys and serialized functions of one client.
 *
 * The scheduler's reports name only keys, and a key can be released and requested again while reports are in
 * flight. So each key reference stores the sequence number of the message that requested it, and the
 * scheduler acknowledges the messages that it has handled. A report applies only to references whose messages
 * were acknowledged before it.
 */
export class ClientState {
  readonly #client: ClientId;
  readonly #heartbeat: number;
  readonly #validates: boolean;
  #now: number;
  #nextHeartbeat: number;
  #keyRefs = 0;
  readonly #keys = new StringMap<Key, KeyRecord>();
  readonly #functions = new FunctionRefcounts();
  readonly #outbox: Outbox;
  /** Sequence number of the last message that the scheduler has acknowledged. */
  #acked: number;
  readonly #cancellations = new Cancellations();
  /**
   * The sequence number up to which key references can't be shared: a new Future reuses an existing reference
   * only if a later message requested it. The number advances at each flush, at each cancellation, and when
   * tasks start using another abort signal.
   */
  #fence = 0;
  /** The abort signal (`canceller`) of the most recently submitted task. */
  #canceller: object | undefined = undefined;
  readonly #mayResume: boolean;
  readonly #isJournaled: boolean;
  /** Sequence number of the last message that the scheduler has committed, or has failed to commit. */
  #durable = 0;
  /** Why the scheduler's last commit failed, if it did. */
  #commitFailure: string | undefined = undefined;
  /** The results that were reported since commits began to fail, and the epoch of their scheduler. */
  #uncommitted: { readonly epoch: number; readonly records: Set<KeyRecord> } | undefined = undefined;
  /** Unacknowledged messages, which are sent again after a reconnect. */
  readonly #sent = new ResendBuffer();
  /** Whether the connection broke, and the client has not reconnected yet. */
  #isReconnecting = false;
  /**
   * After a reconnect: the keys that the scheduler knew before the disconnect, but has not yet confirmed in a
   * `still-wanted` message.
   */
  #unlisted: Set<KeyRecord> | undefined = undefined;
  /** Why the connection to the scheduler closed for good, if it did. */
  #disconnected: string | undefined = undefined;
  #discards = 0;
  #outgoing: readonly ClientStreamMessage[] = NONE;
  #wanted: KeyRef | undefined = undefined;
  #ended: KeyRef[] | undefined = undefined;
  #changed: KeyRef[] | undefined = undefined;
  #retrying: readonly KeyRef[] = NONE;

  /** Creates a state without any keys. */
  constructor(options: ClientStateOptions) {
    assert(options.heartbeat > 0, "The heartbeat interval must be above 0");
    const { sendsAcks = true, mayResume = false } = options;
    assert(sendsAcks || !mayResume, "Resuming needs a scheduler that acknowledges messages");
    this.#mayResume = mayResume;
    this.#isJournaled = options.isJournaled ?? false;
    this.#client = options.client;
    this.#heartbeat = options.heartbeat;
    this.#outbox = new Outbox(sendsAcks);
    this.#acked = sendsAcks ? 0 : Infinity;
    this.#validates = options.validate ?? false;
    this.#now = options.now;
    this.#nextHeartbeat = options.now + options.heartbeat;
  }

  /** Returns the newest reference to a key; undefined if the client holds none. */
  get(key: Key): KeyState | undefined {
    return this.#keys.get(key)?.newest;
  }

  /** Whether a key reference is still live: neither released nor cancelled. */
  has(keyRef: KeyRefId): boolean {
    return this.#current(keyRef) !== undefined;
  }

  /** Yields all live key references. */
  *keyRefs(): Generator<KeyState, undefined> {
    for (const record of this.#keys.values()) yield* record.keyRefs;
  }

  /** Number of keys that the client holds. */
  get keyCount(): number {
    return this.#keys.size;
  }

  /** Whether the client has ever held a key. */
  get hasHadKeys(): boolean {
    return this.#keyRefs > 0;
  }

  /** Number of times that unread results were given up. A fetch that spans a change may have stale values. */
  get discards(): number {
    return this.#discards;
  }

  /** Why the scheduler could not commit this client's latest messages; undefined if it could. */
  get commitFailure(): string | undefined {
    return this.#commitFailure;
  }

  /** Returns a copy of the state. */
  snapshot(): ClientSnapshot {
    const keys = Array.from(this.#keys.values(), ({ key, status, keyRefs }) => {
      return { key, status, futures: keyRefs.reduce((sum, { futures }) => sum + futures, 0) };
    });
    return { keys, functions: this.#functions.counts(), waiting: this.#outbox.size };
  }

  /**
   * Handles stimuli in order. This is the only way to change the state.
   *
   * @param stimuli The stimuli.
   * @param now Time, in the unit of the heartbeat; it never decreases.
   */
  handle(stimuli: readonly ClientStimulus[], now: number): ClientEffects { // hot: per task
    assert(now >= this.#now, "The time passed to the client's state machine went backwards");
    this.#now = now;
    for (const stimulus of stimuli) this.#step(stimulus);
    if (this.#validates) validate(this.#keys, this.#functions);
    const effects: ClientEffects = {
      wanted: this.#wanted,
      messages: this.#outgoing,
      isFlushDue: this.#outbox.size > 0 && !this.#isReconnecting,
      ended: this.#ended ?? NONE,
      changed: this.#changed ?? NONE,
      retrying: this.#retrying,
      last: this.#outbox.last,
      acked: this.#acked,
      answered: this.#isJournaled ? this.#durable : this.#outbox.answered ?? this.#acked,
      nextDeadline: this.#nextHeartbeat,
    };
    this.#wanted = undefined;
    this.#outgoing = NONE;
    this.#ended = undefined;
    this.#changed = undefined;
    this.#retrying = NONE;
    return effects;
  }

  #step(stimulus: ClientStimulus): void {
    switch (stimulus.op) {
      case "submit":
        return this.#submit(stimulus);
      case "release":
        for (const keyRef of stimulus.keyRefs) this.#release(keyRef);
        return;
      case "heard":
        return this.#acknowledge(stimulus.number);
      case "durable":
        return this.#noteDurable(stimulus);
      case "uncommitted": {
        const record = this.#reported(stimulus.key);
        const { records } = this.#uncommitted ??= { epoch: stimulus.epoch, records: new Set() };
        if (record !== undefined) records.add(record);
        return;
      }
      case "key-in-memory":
        return this.#keyInMemory(stimulus);
      case "task-erred": {
        const record = this.#changing(this.#reported(stimulus.key));
        if (record === undefined) return;
        record.result = undefined;
        record.exception = stimulus.exception;
        record.blame = stimulus.blame;
        return this.#end(record, "error");
      }
      case "lost-data":
        return this.#changing(this.#reported(stimulus.key))?.lose();
      case "key-finished":
        return this.#keyFinished(stimulus.key);
      case "check-reads":
        return this.#checkReads(stimulus);
      case "begin-read":
        return this.#beginRead(stimulus.keyRefs);
      case "end-read":
        return this.#endRead(stimulus);
      case "need":
        return this.#request(stimulus.keyRefs.flatMap((ref) => this.#current(ref)?.record ?? NONE));
      case "task-retried":
        return this.#changing(this.#reported(stimulus.key))?.restart();
      case "cancelled-keys":
        return this.#cancelledKeys(this.#acked === Infinity ? this.#withGuessedCause(stimulus) : stimulus);
      case "desire":
        return this.#desire(stimulus);
      case "announce":
        return this.#announce(stimulus);
      case "cancel":
        return this.#cancelKeys(stimulus);
      case "abort":
        return this.#abort(stimulus);
      case "beat":
        return this.#outbox.askForAnswer(this.#isJournaled);
      case "retry":
        return this.#retry(stimulus.keyRefs);
      case "retry-answer":
        return this.#retryAnswer(stimulus);
      case "lacking":
        for (const keyRef of stimulus.keyRefs) this.#markUnfetchable(keyRef);
        return;
      case "send":
        return this.#outbox.pushNumbered(stimulus.message);
      case "flush":
        return this.#flush();
      case "unsendable":
        return this.#unsendable(stimulus);
      case "tick":
        return this.#tick();
      case "interrupt":
        return this.#interrupt(stimulus);
      case "resume":
        return this.#resume(stimulus.acked);
      case "still-wanted":
        return this.#stillWanted(stimulus);
      case "resumed":
        return this.#resumed();
      case "disconnect":
        return this.#disconnect(stimulus.reason);
      case "adjust-heartbeat-interval": // as in Dask, a client keeps its own interval
        this.#outbox.beatAnswered();
        return this.#isJournaled ? undefined : this.#sent.answered();
      // Cancel all keys, but only with Dask's scheduler: ours has already reported them as cancelled.
      case "restart":
        if (this.#acked !== Infinity) return;
        return this.#cancelledKeys({ op: "cancelled-keys", keys: [...this.#keys.keys()], reason: RESTARTED });
      case "positions-located":
        return this.#outbox.push(stimulus);
      case "locate-positions":
      case "event":
      case "job-cancelled":
      case "trust-changed":
      case "pending-work":
      case "stream-closed":
      case "close-stream":
        return; // handled outside the state machine
      default:
        return unreachable(stimulus);
    }
  }

  /** Whether a cancellation by this client is still unconfirmed. */
  get #isCancelling(): boolean {
    return this.#cancellations.last > this.#acked;
  }

  #acknowledge(number: number): void {
    // Ignore an older acknowledgement. It can arrive late, because a refused message is acknowledged ahead of
    // earlier ones.
    if (number < this.#acked) return;
    this.#acked = number;
    if (!this.#isJournaled) this.#sent.acknowledge(number);
    this.#notify(this.#cancellations.confirm(number));
  }

  #noteDurable({ number, failure, epoch }: Durable): void {
    if (epoch !== undefined) this.#checkUncommitted(epoch);
    else if (failure === undefined) this.#uncommitted = undefined;
    this.#durable = Math.max(this.#durable, number);
    this.#commitFailure = failure;
    if (failure === undefined) this.#sent.acknowledge(number + 1);
  }

  /**
   * After a restart, gives up the results that the journal never got. If the program has read one, any task
   * without a committed result may share an input with it, and is cancelled.
   */
  #checkUncommitted(epoch: number): void {
    if (this.#uncommitted === undefined || this.#uncommitted.epoch === epoch) return;
    const { records } = this.#uncommitted;
    this.#uncommitted = undefined;
    this.#discards++;
    const isAnyRead = records.values().some(({ isRead }) => isRead);
    for (const record of [...this.#keys.values()]) {
      if (isAnyRead && (records.has(record) || !record.ended)) {
        this.#notify(this.#drop(record, UNCOMMITTED, false));
        this.#outbox.releaseKey(record.key);
      } else if (records.has(record)) this.#changing(record)?.restart();
    }
  }

  #flush(): void {
    if (this.#isReconnecting) return;
    const messages = this.#outbox.take();
    if (this.#isJournaled) this.#sent.add(messages.filter((message) => !isHeartbeat(message)));
    else if (this.#mayResume) this.#sent.add(messages);
    this.#outgoing = this.#outgoing.length === 0 ? messages : [...this.#outgoing, ...messages];
    this.#fence = this.#outbox.last;
  }

  #submit({ fn, row, annotations, inputs = NONE, canceller }: Submit): void { // hot: per task
    const [key] = row;
    if (this.#disconnected !== undefined) return this.#refuse(key, this.#disconnected);
    for (const input of inputs) {
      if (!this.has(input)) {
        const isByProgram = input.isCancelledByProgram;
        return this.#refuse(key, reasonByInput(input.key, input.reason), isByProgram);
      }
    }
    // Reuse an existing reference to the key, unless the task has both inputs and an abort signal. Futures of
    // such a task can inherit different signals from their inputs, so each needs its own reference.
    if (this.#isShared(key, canceller, canceller !== undefined && inputs.length > 0, true)) return;
    // Start a new graph message if the current one already requests this key. Two references to one key can
    // end differently (one may be refused, or aborted by its signal), so they need different sequence
    // numbers.
    const mayGetSecondWant = this.#isCancelling || this.#fence === this.#outbox.last;
    if (mayGetSecondWant && this.#keys.get(key)?.last === this.#outbox.last) this.#outbox.endGraph();
    this.#outbox.addTask(fn, row, annotations, this.#functions.has(fn.hash));
    this.#functions.send(fn.hash);
    this.#functions.add(fn.hash);
    const keyRef = this.#keyRef(key, fn.hash);
    assert(this.#outbox.size > 0, "A submitted task is missing from the outbox");
    if (this.#isCancelling) {
      this.#cancellations.suspect(keyRef, inputs.flatMap((input) => this.#current(input) ?? []));
    }
  }

  #desire({ key, canceller, isComing = false }: Desire): void {
    if (this.#disconnected !== undefined) return this.#refuse(key, this.#disconnected);
    if (this.#isShared(key, canceller)) return;
    // Don't request a key whose value is still being uploaded, because the scheduler would cancel it as
    // unknown. Send an empty request instead: its sequence number determines which later reports apply to
    // this key.
    this.#outbox.desire(isComing ? [] : [key]);
    this.#keyRef(key, undefined);
    // Prevent later Futures from sharing this reference, so that the next one really requests the key.
    if (isComing) this.#fence = this.#outbox.last;
  }

  #announce({ key, workers, nbytes, frees }: Announce): void {
    assert(workers.length > 0, () => `"${key}" is announced without a worker that holds it`);
    if (this.#disconnected !== undefined) return this.#refuse(key, this.#disconnected);
    this.#outbox.pushNumbered({
      op: "update-data",
      who_has: { [key]: workers } as Record<Key, typeof workers>,
      nbytes: { [key]: nbytes } as Record<Key, number>,
      client: this.#client,
      ...frees !== undefined && { frees },
    });
    this.#keyRef(key, undefined);
  }

  /** Adds a Future to a key reference from this turn. Returns false if the key must be requested instead. */
  #isShared(
    key: Key,
    canceller: object | undefined,
    needsOwn = false,
    isTask = false,
  ): boolean { // hot: per task
    if (canceller !== this.#canceller) {
      this.#canceller = canceller;
      if (!this.#outbox.mayMixCallers) this.#outbox.endGraph();
      this.#fence = this.#outbox.last;
    }
    const keyRef = this.#isCancelling ? undefined : this.#keys.get(key)?.newest;
    if (keyRef === undefined || keyRef.since <= this.#fence) return false;
    // A request that only names the key can't stand for a task, because the scheduler may not know the key.
    if (needsOwn || (isTask && keyRef.functionHash === undefined)) {
      this.#outbox.endGraph();
      this.#fence = this.#outbox.last;
      return false;
    }
    assert(keyRef.futures > 0, "A Future is added to a released key reference");
    keyRef.futures++;
    this.#wanted = keyRef;
    return true;
  }

  /**
   * Adds a reference to a key that the last message requests. If the key already has references, the new one
   * shares their task state until the next report.
   */
  #keyRef(key: Key, functionHash: FunctionHash | undefined): KeyRef { // hot: per task
    const since = this.#outbox.last;
    assert(since > 0, "A key reference has no message that requested the key");
    let record = this.#keys.get(key);
    if (record === undefined) this.#keys.set(key, record = new KeyRecord(key, since));
    // A pending cancellation may have cancelled this ended task, so treat it as pending until the next
    // report.
    else if (this.#isCancelling && record.ended) this.#changing(record)?.restart();
    record.last = since;
    const keyRef = new KeyRef(record, this.#keyRefs++, since, functionHash);
    record.add(keyRef);
    return this.#wanted = keyRef;
  }

  /** Creates a Future that is cancelled from the start. */
  #refuse(key: Key, reason: string, isByProgram = false): void {
    const record = new KeyRecord(key, this.#outbox.last);
    record.cancel(reason, isByProgram);
    this.#wanted = new KeyRef(record, this.#keyRefs++, record.since, undefined);
  }

  /** Releases one Future's hold on the key. */
  #release(ref: KeyRefId): void { // hot: per task
    const keyRef = this.#current(ref);
    if (keyRef === undefined || --keyRef.futures > 0) return;
    assert(keyRef.futures === 0, "A key reference was released more often than it had Futures");
    this.#removeRef(keyRef);
    if (!keyRef.ended) this.#cancelAlone(keyRef, undefined, true);
  }

  /** Removes a key reference. Removing the last one releases the key. */
  #removeRef(keyRef: KeyRef): void { // hot: per task
    const { record } = keyRef;
    assert(record.count > 0, "A key reference is removed from a record that has none");
    if (keyRef.functionHash !== undefined) this.#functions.remove(keyRef.functionHash);
    // A fetch in progress may still succeed.
    if (keyRef.readers > 0 && keyRef.status === "finished") record.isRead = true;
    if (record.count > 1) record.remove(keyRef);
    else {
      this.#keys.delete(record.key);
      this.#outbox.releaseKey(record.key, record.status === "finished", record.isRead);
    }
  }

  /** Cancels one key reference, but not the other references to its key. */
  #cancelAlone(keyRef: KeyRef, reason: string | undefined, isByProgram: boolean): void {
    assert(
      this.#keys.get(keyRef.key) !== keyRef.record,
      "A key reference must be removed before it is cancelled on its own",
    );
    const hadEnded = keyRef.ended;
    if (keyRef.status === "finished") (this.#changed ??= []).push(keyRef);
    keyRef.record.cancel(reason, isByProgram);
    if (!hadEnded) this.#notify([keyRef]);
  }

  /**
   * Cancels keys. Their status changes immediately. Callers that wait for them, or for their dependents, are
   * woken once the scheduler confirms the cancellation.
   */
  #cancelKeys({ keyRefs, force, reason }: Cancel): void {
    if (this.#disconnected !== undefined) return;
    const keys = [...new Set(keyRefs.map(({ key }) => key))];
    const records = keys.flatMap((key) => this.#keys.get(key) ?? NONE);
    const ended = records.flatMap((record) => this.#drop(record, reason, true));
    this.#outbox.cancel({ op: "cancel-keys", keys, force, reason, msg: null }, records.map(({ key }) => key));
    this.#fence = this.#outbox.last;
    this.#cancellations.add(this.#outbox.last, ended);
    this.#notify(this.#cancellations.confirm(this.#acked)); // immediate if the scheduler sends no acks
  }

  #abort({ keyRefs }: Abort): void {
    for (const [ref, reason] of keyRefs) {
      const keyRef = this.#current(ref);
      if (keyRef === undefined) continue;
      this.#removeRef(keyRef);
      this.#cancelAlone(keyRef, reason, true);
    }
  }

  #retry(keyRefs: readonly KeyRefId[]): void {
    const retrying: KeyRef[] = [];
    for (const ref of keyRefs) {
      const keyRef = this.#current(ref);
      // Skip tasks that have not failed, including a key that is listed twice and was just restarted.
      if (keyRef?.status !== "error") continue;
      keyRef.record.restart();
      retrying.push(keyRef);
    }
    this.#retrying = [...this.#retrying, ...retrying];
  }

  /** Asks the scheduler for the state of the tasks that it did not restart. */
  #retryAnswer({ keyRefs, running }: RetryAnswer): void {
    const known = new Set(running);
    for (const ref of keyRefs) {
      const keyRef = known.has(ref.key) ? undefined : this.#current(ref);
      if (keyRef?.ended === false) this.#outbox.push({ op: "report-key", key: keyRef.key });
    }
  }

  /** Marks a result that could not be fetched as lost, and asks the scheduler for the key's state. */
  #markUnfetchable(ref: KeyRefId): void {
    const keyRef = this.#current(ref);
    // If the task is no longer finished, a newer report has arrived or is on its way, so don't ask for one.
    if (keyRef?.status !== "finished") return;
    assert(
      this.#keys.get(keyRef.key) === keyRef.record,
      "A key reference does not point to its key's current record",
    );
    this.#changing(keyRef.record)?.lose();
    this.#outbox.push({ op: "report-key", key: keyRef.key });
  }

  #unsendable({ message, reason }: Unsendable): void {
    const number = "number" in message ? message.number : undefined;
    for (const key of awaitedKeys(message)) {
      for (const keyRef of this.#keys.get(key)?.keyRefs.filter(({ since }) => since === number) ?? NONE) {
        this.#removeRef(keyRef);
        this.#cancelAlone(keyRef, reason, false);
      }
    }
    // The scheduler will never acknowledge the unsent message, but a caller may be waiting for that. Send an
    // empty numbered message, whose acknowledgement also covers the earlier number.
    if (number !== undefined) this.#outbox.pushNumbered({ op: "client-desires-keys", keys: [] });
  }

  #tick(): void {
    if (this.#now < this.#nextHeartbeat) return;
    assert(this.#disconnected === undefined, "A heartbeat is due after the final disconnect");
    this.#nextHeartbeat = this.#now + this.#heartbeat;
    const idle = this.#functions.takeIdle();
    if (idle.length > 0) this.#outbox.push({ op: "client-releases-functions", functions: idle });
    this.#outbox.beat();
  }

  #interrupt({ keeps, reason }: Interrupt): void {
    assert(
      !this.#isReconnecting && this.#disconnected === undefined,
      'Received "interrupt" while already disconnected',
    );
    this.#isReconnecting = true;
    this.#nextHeartbeat = Infinity;
    this.#unlisted = undefined;
    if (!keeps) this.#dropAll(reason);
  }

  /**
   * Resends unacknowledged messages after a reconnect. Reports may have been lost too, so the scheduler lists
   * all keys that it has for this client.
   */
  #resume(acked: number): void {
    assert(this.#isReconnecting, 'Received "resume" without an earlier "interrupt"');
    assert(this.#unlisted === undefined, "The key list of an earlier reconnect was not cleared");
    this.#isReconnecting = false;
    this.#nextHeartbeat = this.#now + this.#heartbeat;
    if (!this.#mayResume) return;
    this.#acked = acked;
    this.#unlisted = new Set(this.#keys.values().filter(({ since }) => since <= acked));
    const again = this.#isJournaled ? this.#sent.peekAfter(acked) : this.#sent.after(acked);
    this.#outgoing = [...this.#outgoing, ...again];
    if (!this.#isJournaled) return;
    // A restarted scheduler may have lost tasks that it had reported. They run again, like a lost result.
    for (const record of this.#keys.values()) {
      if (record.since > acked && record.ended) this.#changing(record)?.restart();
    }
  }

  /** Requests a report for each task that ended during the disconnect, or just before it. */
  #stillWanted({ status, keys }: StillWanted): void {
    for (const key of keys) {
      const record = this.#reported(key);
      // Skip a key that this client has released; the scheduler does not know of the release yet.
      if (record === undefined) continue;
      this.#unlisted?.delete(record);
      if (record.status === status) continue;
      if (record.ended) this.#changing(record)?.restart();
      if (status !== "pending") this.#outbox.push({ op: "report-key", key });
    }
  }

  /** Cancels the keys that the scheduler did not list after a reconnect. */
  #resumed(): void {
    const keys: Key[] = [];
    for (const record of this.#unlisted ?? NONE) {
      if (this.#keys.get(record.key) === record) keys.push(record.key);
    }
    this.#unlisted = undefined;
    if (keys.length > 0) {
      this.#cancelledKeys(this.#withGuessedCause({ op: "cancelled-keys", keys, reason: MISSED }));
    }
    this.#notify(this.#cancellations.confirm(this.#acked));
  }

  #disconnect(reason: string): void {
    assert(this.#disconnected === undefined, 'Received "disconnect" twice');
    this.#disconnected = reason;
    this.#nextHeartbeat = Infinity;
    this.#durable = Infinity;
    this.#acknowledge(Infinity);
    this.#dropAll(reason);
  }

  /** Cancels all keys, and drops all unsent messages. */
  #dropAll(reason: string): void {
    for (const record of this.#keys.values()) this.#notify(this.#drop(record, reason, false));
    assert(this.#keys.size === 0, "Some keys remain after all keys were dropped on a disconnect");
    this.#functions.clear();
    this.#outbox.clear();
    this.#sent.clear();
  }

  #keyInMemory({ key, workers, result, nbytes, parts }: KeyInMemory): void { // hot: per task
    const record = this.#reported(key);
    if (record === undefined) return;
    // Record a change only if the holders differ, because the scheduler repeats this report for each new
    // reference to the key.
    if (workers !== undefined && !record.isHeldBy(workers)) {
      this.#changing(record);
      record.workers = workers;
    }
    if (result !== undefined) record.result = result;
    record.nbytes = nbytes;
    record.parts = parts;
    record.isDeferred = false;
    this.#end(record, "finished");
  }

  #keyFinished(key: Key): void {
    const record = this.#changing(this.#reported(key));
    if (record === undefined) return;
    record.defer();
    if (record.mustBeRequested) this.#request([record]);
    else this.#end(record, "finished");
  }

  #beginRead(refs: readonly KeyRefId[]): void { // hot: per task
    let lost: KeyRecord[] | undefined;
    for (const ref of refs) {
      const keyRef = this.#current(ref);
      if (keyRef === undefined) continue;
      keyRef.readers++;
      if (keyRef.record.mustBeRequested) (lost ??= []).push(keyRef.record);
    }
    if (lost !== undefined) this.#request(lost);
  }

  #endRead({ keyRefs, isRead }: EndRead): void { // hot: per task
    for (const ref of keyRefs) {
      const keyRef = this.#current(ref);
      if (keyRef === undefined) continue;
      keyRef.readers--;
      keyRef.record.isRead ||= isRead;
    }
  }

  /** Asks the scheduler to bring back those of these results that are deferred. */
  #request(records: readonly KeyRecord[]): void {
    const deferred = records.filter(({ isDeferred }) => isDeferred);
    for (const record of deferred) this.#changing(record)?.lose();
    if (deferred.length === 0) return;
    this.#outbox.push({ op: "client-needs-keys", keys: deferred.map(({ key }) => key) });
  }

  /** Tells the scheduler which results the program has read, and drops the copies of the others. */
  #checkReads({ run_id, keys }: CheckReads): void {
    const { read = [], unread = [] } = Object.groupBy(
      keys,
      (key) => this.#keys.get(key)?.isRead === true ? "read" : "unread",
    );
    if (read.length > 0) this.#outbox.push({ op: "reads-checked", run_id, keys: read, read: true });
    if (unread.length === 0) return;
    this.#outbox.push({ op: "reads-checked", run_id, keys: unread, read: false });
    this.#discards++;
    const finished = unread.flatMap((key) => this.#reported(key) ?? NONE)
      .filter(({ status }) => status === "finished");
    for (const record of finished) {
      this.#changing(record)?.defer();
      record.result = record.parts = undefined;
    }
    this.#request(finished.filter(({ mustBeRequested }) => mustBeRequested));
  }

  /** Completes a report that does not say who cancelled: this client, if it has ever cancelled anything. */
  #withGuessedCause(report: CancelledKeys): CancelledKeys {
    return { ...report, own: this.#cancellations.last > 0 };
  }

  /**
   * Handles the scheduler's report that keys were cancelled.
   *
   * Only the key references that the scheduler knew of are cancelled. Newer references get a fresh record.
   *
   * If no reference is left although a later message requested the key, that message has made the scheduler
   * recreate the task, so the key is released. Dask's scheduler sends no acknowledgements from which to tell
   * this, so it is always sent the release. So is a scheduler with a journal, because a restart can undo the
   * cancellation. After a refusal of a key in use, the release says that no more dependents will follow.
   */
  #cancelledKeys({ keys, reason, msg, own = false }: CancelledKeys): void {
    const why = [reason, msg].filter(Boolean).join(": ") || undefined;
    const reached = this.#cancellations.reached(keys, this.#acked);
    const needsRelease = this.#acked === Infinity || this.#isJournaled || isKeyInUse(why);
    for (const key of keys) {
      const record = this.#reported(key);
      if (record === undefined) continue;
      // Keep the references whose messages the scheduler had not handled yet. Dask's scheduler can't have
      // handled a submit that was sent after the oldest unanswered heartbeat. This bound does not hold for
      // scattered values: they arrive by separate requests, which can overtake a heartbeat.
      const bound = record.newest?.functionHash === undefined ? Infinity : this.#outbox.handledAtMost;
      const newer = record.keyRefs.filter(({ since }) => since > Math.min(this.#acked, bound));
      if (newer.length > 0) record.keyRefs = record.keyRefs.slice(0, -newer.length);
      this.#notify(this.#drop(record, why, own));
      if (newer.length > 0) this.#startOver(newer, record.last);
      else if (needsRelease || record.last > this.#acked) this.#outbox.releaseKey(key);
    }
    for (const keyRef of reached) {
      if (!this.has(keyRef)) continue;
      this.#removeRef(keyRef);
      this.#cancelAlone(keyRef, why, own);
    }
  }

  /** Moves key references (oldest first) to a new record. For `last`, see {@linkcode KeyRecord.last}. */
  #startOver(keyRefs: readonly KeyRef[], last: number): void {
    const [first] = keyRefs;
    assert(first !== undefined, "A new record needs at least one key reference");
    assert(last >= first.since, "A key's last request is older than its first");
    assert(!this.#keys.has(first.key), "A key gets a new record while its old one still exists");
    const record = new KeyRecord(first.key, first.since);
    record.last = last;
    record.lastAwaited = first.record.lastAwaited;
    record.lastHandled = first.record.lastHandled;
    record.inputs = first.record.inputs;
    record.keyRefs = keyRefs;
    for (const keyRef of keyRefs) keyRef.record = record;
    this.#keys.set(record.key, record);
  }

  /** Returns the key reference that a stimulus names, if it still has Futures and was not cancelled. */
  #current({ key, want }: KeyRefId): KeyRef | undefined { // hot: per task
    assert(want < this.#keyRefs, "A stimulus names a key reference that was never created");
    return this.#keys.get(key)?.find(want);
  }

  /**
   * Returns the record that a report applies to; undefined if the report is about an earlier task with that
   * key.
   */
  #reported(key: Key): KeyRecord | undefined { // hot: per task
    const record = this.#keys.get(key);
    return record !== undefined && record.since <= this.#acked ? record : undefined;
  }

  /** Cancels all references of a record, and deletes it. Returns the references that had not ended. */
  #drop(record: KeyRecord, reason: string | undefined, isByProgram: boolean): readonly KeyRef[] {
    assertTask(
      this.#keys.get(record.key) === record,
      record,
      "is dropped, but its record is not the current one for its key",
    );
    this.#keys.delete(record.key);
    for (const { functionHash } of record.keyRefs) {
      if (functionHash !== undefined) this.#functions.remove(functionHash);
    }
    const hadEnded = record.ended;
    this.#changing(record)?.cancel(reason, isByProgram);
    return hadEnded ? NONE : record.keyRefs;
  }

  #end(record: KeyRecord, status: FutureStatus): void { // hot: per task
    const hadEnded = record.ended;
    record.status = status;
    assertTask(record.ended, record, "ends with a status that is not final");
    if (!hadEnded) this.#notify(record.keyRefs);
  }

  /**
   * Returns a record that is about to change. If it has a result, adds its references to the `changed`
   * effect.
   */
  #changing(record: KeyRecord | undefined): KeyRecord | undefined { // hot: per task
    if (record?.status === "finished") {
      for (const keyRef of record.keyRefs) (this.#changed ??= []).push(keyRef);
    }
    return record;
  }

  /** Adds key references to the `ended` effect, which wakes their waiters. */
  #notify(keyRefs: readonly KeyRef[]): void { // hot: per task
    if (keyRefs.length === 0) return;
    this.#ended ??= [];
    for (let i = 0; i < keyRefs.length; i++) {
      const keyRef = keyRefs[i] as KeyRef;
      keyRef.ends++;
      this.#ended.push(keyRef);
    }
  }
}
