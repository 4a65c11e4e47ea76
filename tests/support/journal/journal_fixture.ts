/**
 * Test fixture: a scheduler's state machine with a journal in memory. A test decides when commits end, and
 * when the scheduler restarts.
 */

import { assert } from "../../../internal/assert.ts";
import type { CoordinationRequest } from "../../../protocol/messages/requests/coordination.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { parseClientStreamMessage } from "../../../protocol/messages/streams/client_to_scheduler.ts";
import type { WorkerStreamMessage } from "../../../protocol/messages/streams/worker_to_scheduler.ts";
import type {
  Address,
  ClientId,
  Key,
  RawMessage,
} from "../../../protocol/messages/types/field_validators.ts";
import { standardState } from "../../../scheduler/driver/create_state_machine.ts";
import { decodeRows, encodeChange } from "../../../scheduler/journal/rows.ts";
import type { JournalRow, RowChange } from "../../../scheduler/journal/store.ts";
import type { Answer, SchedulerEvent } from "../../../scheduler/state/model/effects.ts";
import type { Fact } from "../../../scheduler/state/model/journal_facts.ts";
import type { ClientMessage, SchedulerStimulus } from "../../../scheduler/state/model/stimulus.ts";
import type { TaskState } from "../../../scheduler/state/model/records/task_state.ts";
import { machineOf, type SchedulerState } from "../../../scheduler/state/scheduler_state.ts";
import { SHIPPED_OPTIONS } from "../scheduler/scheduler_driver.ts";
import { A, ALICE, status } from "../scheduler/scheduler_fixture.ts";
import { taskErred, taskFinished } from "../scheduler/scheduler_simulation.ts";

/** A scheduler with a journal. It starts with the client Alice and the worker A, which are committed. */
export class JournalFixture {
  /** The current scheduler. Its state is validated after each stimulus. */
  state: SchedulerState = standardState({});
  /** Time in seconds; it passes only when a test says so. */
  now = 1000;
  /** The answers, by the ids of their stimuli. */
  readonly answers: Map<number, Answer> = new Map();
  /** The events of all schedulers so far. */
  readonly events: SchedulerEvent[] = [];
  readonly #rows = new Map<string, JournalRow>();
  /** The changes of the commit in progress, and of failed commits before it. */
  #unwritten: RowChange[] = [];
  #isCommitting = false;
  #sent: (readonly [to: string, message: { readonly op: string }])[] = [];
  readonly #numbers = new Map<ClientId, number>();
  #asks = 0;

  constructor() {
    this.restart();
    this.addClient(ALICE);
    this.addWorker(A);
    this.commit();
    this.#sent = [];
  }

  /** The committed facts. */
  get facts(): Fact[] {
    return decodeRows("test", [...this.#rows.values()]);
  }

  /** Whether a commit is in progress. */
  get isCommitting(): boolean {
    return this.#isCommitting;
  }

  /** Handles a stimulus, and records its effects. */
  handle(stimulus: SchedulerStimulus): void {
    const { answers, events, toWorker, toClient, commit } = this.state.handle([stimulus], this.now);
    this.state.validateState();
    this.events.push(...events);
    for (const [ask, answer] of answers) this.answers.set(ask, answer);
    for (const [to, messages] of [...toWorker, ...toClient]) {
      for (const message of messages) this.#sent.push([to, message]);
    }
    if (commit === undefined) return;
    assert(!this.#isCommitting, "A commit has started during another");
    this.#isCommitting = true;
    this.#unwritten.push(...commit.map(encodeChange));
  }

  /** Lets time pass, which starts a commit that is due. */
  pass(seconds: number): void {
    this.now += seconds;
    this.handle({ op: "tick" });
  }

  /** Ends the commit in progress: with this failure, or successfully. */
  endCommit(failure?: string): void {
    assert(this.#isCommitting, "No commit is in progress");
    this.#isCommitting = false;
    for (const { kind, key, value } of failure === undefined ? this.#unwritten.splice(0) : []) {
      if (value === null) this.#rows.delete(kind + key);
      else this.#rows.set(kind + key, { kind, key, value });
    }
    this.handle({ op: "commit-ended", ...failure !== undefined && { failure } });
  }

  /** Commits all changes. */
  commit(): void {
    do {
      if (this.#isCommitting) this.endCommit();
      this.pass(1);
    } while (this.#isCommitting);
  }

  /** Replaces the scheduler by one that has only the committed facts, and ends its first commit. */
  restart(): void {
    this.state = standardState({ ...SHIPPED_OPTIONS, validate: true, workerTtl: Infinity });
    [this.#unwritten, this.#sent, this.#isCommitting] = [[], [], false];
    this.handle({ op: "open-journal", id: "Scheduler-1", facts: this.facts });
    this.waitForCommit();
    this.endCommit();
  }

  /** Lets a client resume its session. Returns the number of its last message that the scheduler knows. */
  resume(client: ClientId = ALICE): number {
    const ask = this.#asks++;
    this.handle({ op: "resume-client", ask, client, proof: `proof of ${client}`, owner: null });
    const answer = this.answers.get(ask);
    assert(answer?.op === "resume-client" && answer.refusal === undefined, `${client} can't resume`);
    return answer.lastHandled;
  }

  /** Registers a client, whose session survives a restart unless `isJournaled` is false. */
  addClient(client: ClientId, isJournaled = true): void {
    const session = { proof: `proof of ${client}`, owner: null, host: "h", seconds: 300, isJournaled };
    this.handle({ op: "add-client", ask: this.#asks++, client, session });
  }

  /** Registers a client that can't resume a session, as Python's. */
  addClientWithoutSession(client: ClientId): void {
    this.handle({ op: "add-client", ask: this.#asks++, client });
  }

  /** Adds a fact to the committed ones. */
  store(fact: Fact): void {
    const row = encodeChange(fact) as JournalRow;
    this.#rows.set(row.kind + row.key, row);
  }

  /** Registers a worker with two threads, or lets it rejoin. Returns the refusal, if there is one. */
  addWorker(address: Address, { isRejoining = false, id = "Worker-1" } = {}): string | undefined {
    const worker = {
      ...{ address, name: address, status: "running", nthreads: 2, memory_limit: null } as const,
      ...{ server_id: id, owner: null, mayRejoin: true, extra: { runtime: "deno" } },
    };
    const ask = this.#asks++;
    this.handle({ op: "add-worker", ask, worker, isRejoining });
    const { refusal } = this.answers.get(ask) as { readonly refusal?: string };
    if (isRejoining && refusal === undefined) this.worker(address, status("running"));
    return refusal;
  }

  /** Sends a client's message with its next number. */
  send(message: object, client: ClientId = ALICE): void {
    const number = (this.#numbers.get(client) ?? 0) + 1;
    this.#numbers.set(client, number);
    // A graph comes from `updateGraph`, and is parsed already.
    const isParsed = "groups" in message;
    const parsed = isParsed ? message : parseClientStreamMessage(message as RawMessage);
    this.handle({ op: "client-messages", client, messages: [{ ...parsed, number } as ClientMessage] });
  }

  /** Sends a worker's message. */
  worker(worker: Address, message: WorkerStreamMessage): void {
    this.handle({ op: "worker-messages", worker, messages: [message] });
  }

  /** Sends a request. Returns a function that gives its reply, its error as a string, or else undefined. */
  ask(op: CoordinationRequest["op"], fields: RawMessage = {}): () => unknown {
    const ask = this.#asks++;
    const request = SCHEDULER_OPERATIONS[op].request({ op, ...fields }) as CoordinationRequest;
    this.handle({ op: "request", ask, request });
    return () => {
      const answer = this.answers.get(ask);
      if (answer?.op !== "request") return undefined;
      return answer.error === undefined ? answer.reply : `${answer.error.name}: ${answer.error.message}`;
    };
  }

  /** Sends a request, and returns the answer that it gets at once. */
  answer(op: CoordinationRequest["op"], fields: RawMessage = {}): unknown {
    return this.ask(op, fields)();
  }

  /** Asks to wait for a commit. Returns a function that gives the answer so far. */
  waitForCommit(): () => Answer | undefined {
    const ask = this.#asks++;
    this.handle({ op: "wait-for-commit", ask });
    return () => this.answers.get(ask);
  }

  /** Returns a task, if the scheduler has it. */
  task(key: string): TaskState | undefined {
    return machineOf(this.state).tasks.get(key as Key);
  }

  /** Reports that a task's worker has finished it or, with `isError`, that it has failed. */
  finish(key: string, isError = false): void {
    const ts = this.task(key);
    assert(ts?.processingOn !== undefined && ts.processingOn !== null, `${key} is ${ts?.stateName}`);
    this.worker(ts.processingOn.address, (isError ? taskErred : taskFinished)(key, ts.runId));
  }

  /** Returns and forgets the messages for a peer that have one of these operations. */
  take(peer: string, ...ops: string[]): Readonly<Record<string, unknown>>[] {
    const taken = this.#sent.filter(([to]) => to === peer).map(([, message]) => message);
    this.#sent = this.#sent.filter(([to]) => to !== peer);
    return taken.filter(({ op }) => ops.includes(op));
  }

  /** Returns and forgets a worker's orders to compute and to free, such as `"free-keys x"`. */
  orders(worker: Address = A): string[] {
    return this.take(worker, "compute-task", "free-keys", "still-held", "rejoined")
      .map(({ op, key, keys = "" }) => `${op} ${key ?? keys}`.trimEnd());
  }
}
