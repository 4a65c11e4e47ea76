/**
 * The entry point of this folder: handles the stimuli that concern the journal, and adds the journal's
 * effects.
 */

import { assert } from "../../../../internal/assert.ts";
import type { SingleStimulus } from "../../stimuli.ts";
import type { Effects } from "../../model/effects.ts";
import type { FactChange } from "../../model/journal_facts.ts";
import type { SchedulerMachine } from "../../model/scheduler_machine.ts";
import type { JournalStimulus } from "../../model/stimulus.ts";
import { rejoinWorker } from "./absent_workers.ts";
import type { Commits } from "./commits.ts";
import { openJournal } from "./restore.ts";

/** Connects a state machine to its journal, if it has one. */
export class JournalHandler {
  readonly #m: SchedulerMachine;
  #commits: Commits | undefined = undefined;
  #lastCommit: FactChange[] | undefined = undefined;

  constructor(m: SchedulerMachine) {
    this.#m = m;
  }

  /** Time at which the next commit starts, in seconds since the epoch; `Infinity` if none is planned. */
  get deadline(): number { // hot: per batch
    return this.#commits?.deadline ?? Infinity;
  }

  /** Handles a stimulus if it concerns the journal. Otherwise returns it, for the ordinary handlers. */
  handle(stimulus: SingleStimulus | JournalStimulus, now: number): SingleStimulus | undefined {
    const [m, commits] = [this.#m, this.#commits];
    switch (stimulus.op) {
      case "open-journal":
        m.begin(`open-journal-${now}`, now);
        this.#commits = openJournal(m, stimulus);
        break;
      case "commit-ended":
        m.begin(`commit-${now}`, now);
        commits?.end(stimulus.failure);
        break;
      case "wait-for-commit":
        if (commits === undefined) m.answer(stimulus.ask, { op: "wait-for-commit" });
        else commits.answerAfterCommit(stimulus.ask);
        break;
      case "plugin-changed":
        commits?.record("plugin", stimulus.change.id, stimulus.change.value);
        break;
      case "close-journal":
        assert(commits !== undefined, "A scheduler without a journal was told to close it");
        if (!stimulus.keepsPeers) forgetPeers(m, commits);
        this.#lastCommit = commits.takeChanges();
        break;
      case "add-worker":
        if (stimulus.isRejoining !== true) return stimulus;
        m.begin(`rejoin-worker-${now}`, now);
        rejoinWorker(m, stimulus, commits?.gate);
        break;
      case "request":
        if (commits === undefined) return stimulus;
        m.begin(`${stimulus.request.op}-${now}`, now);
        return commits.requests.admit(stimulus) ? stimulus : undefined;
      default:
        return stimulus;
    }
    return undefined;
  }

  /** Returns the changes of the commit that starts now, if one does. */
  takeCommit(now: number): FactChange[] | undefined { // hot: per batch
    return this.#lastCommit ?? this.#commits?.takeDue(now);
  }

  /** Returns the messages that may be sent now. */
  takeMessages(): Pick<Effects, "toWorker" | "toClient"> { // hot: per batch
    const gate = this.#commits?.gate;
    if (gate === undefined) return this.#m.outbox.take();
    const { toWorker, toClient } = this.#m.outbox.take(gate.keeps);
    const released = gate.take(this.#m);
    return { toWorker: released.length === 0 ? toWorker : [...released, ...toWorker], toClient };
  }
}

/** Removes all clients and workers from the journal, so that the next scheduler does not wait for them. */
function forgetPeers(m: SchedulerMachine, commits: Commits): void {
  for (const cs of m.clients.values()) {
    commits.clientChanged(cs);
    cs.session = null;
  }
  for (const { address } of m.workers.values()) commits.record("worker", [address], null);
}
