/** Keeps the inputs of failed tasks, and lends the calls of tasks to the shell for `Client.replay`. */

import type { CallRefusal, TaskCall } from "../../../protocol/messages/requests/debugging.ts";
import type { Key } from "../../../protocol/messages/types/field_validators.ts";
import { keyText } from "../../../protocol/msgpack/canonical_keys.ts";
import type { Extension, RequestHandlers } from "../../state/model/extension.ts";
import type { BorrowCall } from "../../state/model/extension_requests.ts";
import type { SchedulerMachine } from "../../state/model/scheduler_machine.ts";
import { State, type TaskState } from "../../state/model/records/task_state.ts";
import { stopDeferring } from "../../state/transitions/lost_results.ts";
import { wait } from "../coordination/request_helpers.ts";
import { culpritOf } from "../../state/dispatch/task_messages.ts";
import { resolveKey } from "../dashboard/task_page.ts";
import { callOf, hasValue, inputGone, sourcesOf, whyRefused } from "./call_access.ts";
import { FailedInputs } from "./failed_inputs.ts";
import { failureFacts } from "./failure_facts.ts";
import { Holds } from "./holds.ts";
import { KeptCalls, keptTask } from "./kept_calls.ts";
import { findJob } from "../jobs/job_requests.ts";
import type { Job } from "../../state/model/jobs/job.ts";
import type { StoredFacts } from "../../state/model/journal_facts.ts";
import { ADMINISTRATOR, type Caller } from "../../state/model/ownership.ts";

const UNKNOWN = "the scheduler does not know it. A task is forgotten once its Futures and those of its " +
  "dependents are released, as they are when their program ends";

/** The answer to {@linkcode BorrowCall}. The inputs are in memory, and stay there until `return_call`. */
export interface BorrowedCall extends Omit<TaskCall, "inputs"> {
  /** Identifies the loan. */
  readonly id: number;
  /** Keys of the inputs. */
  readonly keys: readonly Key[];
}

/** A request for the call of a task. It holds the inputs, and the results from which they are recomputed. */
class Loan {
  readonly ts: TaskState;
  readonly call: BorrowedCall;
  /** The results that existed at the start. The loan ends if one is lost, or its task would run again. */
  readonly sources: ReadonlySet<TaskState>;
  /** The inputs that the answer waits for. */
  readonly missing: Set<TaskState>;

  constructor(m: SchedulerMachine, id: number, ts: TaskState, sources: ReadonlySet<TaskState>) {
    this.ts = ts;
    this.call = { id, ...callOf(m, ts) };
    this.sources = sources;
    this.missing = new Set(ts.dependencies.list.filter(({ state }) => state !== State.MEMORY));
  }
}

/** The scheduler's part of debugging. */
export class Debugging implements Extension {
  readonly #holds = new Holds<object>();
  readonly #failedInputs = new FailedInputs(this.#holds, (holder) => !(holder instanceof Loan));
  readonly #keptCalls = new KeptCalls(this.#holds);
  readonly #loans = new Map<number, Loan>();

  /** Handlers of requests, by operation. */
  readonly requests: RequestHandlers = {
    failure_facts: (m, { key, caller = ADMINISTRATOR }) => failureFacts(m, key, caller),
    borrow_call: (m, request, ask) => this.#lend(m, request, request.caller ?? ADMINISTRATOR, ask),
    return_call: (m, { id }) => this.#endLoan(m, id),
    get_kept_call: (m, request) => keptTask(findJob(m, request.job), request),
    inputs_copied: (m, { number, inputs }) => {
      this.#keptCalls.inputsCopied(m, number, inputs);
      return null;
    },
  };

  taskFailed(m: SchedulerMachine, ts: TaskState): void {
    this.#failedInputs.keep(m, ts);
    this.#keptCalls.keep(m, ts);
  }

  tasksRetried(m: SchedulerMachine, given: Iterable<TaskState>): void {
    const tasks = [...given];
    for (const ts of tasks) this.#keptCalls.discard(m, ts);
    this.#failedInputs.makeWayForRetry(m, tasks);
  }

  jobEnded(): void {
    this.#keptCalls.findExpiry();
  }

  jobDropped(m: SchedulerMachine, job: Job): void {
    this.#keptCalls.dropAll(m, job);
  }

  get deadline(): number { // hot: per batch
    return this.#keptCalls.deadline;
  }

  tick(m: SchedulerMachine): void {
    this.#keptCalls.tick(m);
  }

  resultOutdated(m: SchedulerMachine, ts: TaskState): void {
    this.#failedInputs.makeWayFor(m, ts);
  }

  /** Keeps inputs again. The journal lists them as results that workers hold. */
  restore(m: SchedulerMachine, facts: StoredFacts): void {
    this.#keptCalls.restore(m, facts);
    for (const ts of m.tasks.values()) if (ts.failure?.culprit === ts.key) this.#failedInputs.keep(m, ts);
  }

  taskChanged(m: SchedulerMachine, ts: TaskState): void { // hot: per transition of a watched task
    if (ts.state !== State.ERRED) this.#failedInputs.drop(m, ts);
    if (!this.#holds.has(ts)) return;
    for (const holder of this.#holds.holdersOf(ts)) {
      if (holder instanceof Loan) this.#advance(m, holder, ts);
      else if (ts.state !== State.MEMORY) this.#holds.remove(m, holder, ts);
    }
  }

  #lend(m: SchedulerMachine, { key, toRun }: BorrowCall, caller: Caller, ask: number): unknown {
    const named = m.tasks.get(resolveKey(m, key));
    const ts = named?.failure ? culpritOf(m, named.failure) : named;
    if (ts === undefined) return refusal(named?.failure?.culprit ?? key, UNKNOWN);
    const reason = whyRefused(m, ts, caller, toRun);
    if (reason !== undefined) return refusal(ts.key, reason);
    const sources = sourcesOf(ts);
    if ("code" in sources) return sources;
    const loan = new Loan(m, ask, ts, sources);
    this.#loans.set(ask, loan);
    for (const input of sources.union(loan.missing)) {
      this.#holds.add(m, loan, input);
      stopDeferring(m, input); // has the scheduler's copy sent to a worker
    }
    return loan.missing.size === 0 ? loan.call : wait(m, ask, null, () => this.#endLoan(m, ask));
  }

  /** Handles a change of a task whose result a loan holds. */
  #advance(m: SchedulerMachine, { ts, call, sources, missing }: Loan, input: TaskState): void {
    if (input.state === State.MEMORY) {
      if (missing.delete(input) && missing.size === 0) m.reply(call.id, call);
      return;
    }
    const hasFailed = input.state === State.ERRED || input.state === State.FORGOTTEN;
    if (!hasFailed && (!sources.has(input) || hasValue(input))) return;
    this.#endLoan(m, call.id);
    const why = input.state === State.ERRED ? "recomputing it has failed" : "it was lost just now";
    if (missing.size > 0) m.reply(call.id, inputGone(ts, input.key, why));
  }

  #endLoan(m: SchedulerMachine, id: number): null {
    const loan = this.#loans.get(id);
    this.#loans.delete(id);
    if (loan !== undefined) this.#holds.removeAll(m, loan);
    return null;
  }
}

function refusal(key: Key, reason: string): CallRefusal {
  return { code: "NO_REPLAY", key: keyText(key), reason };
}
