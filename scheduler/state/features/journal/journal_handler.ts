/**
 * The entry point of this folder: handles the stimuli that concern the journal, and adds the journal's
 * effects.
 */

import { assert } from "../../../../internal/assert.ts";
import type { Effects } from "../../model/effects.ts";
import type { Feature } from "../../model/feature_hooks.ts";
import type { FactChange } from "../../model/journal_facts.ts";
import type { AddWorker, OpenJournal, Request } from "../../model/stimulus.ts";
import { settle } from "../../transitions/transitions.ts";
import {
  absentWorkers,
  REJOIN_SECONDS,
  rejoinWorker,
  removeAbsent,
  replacedWorkers,
} from "./absent_workers.ts";
import type { Commits } from "./commits.ts";
import type { JournaledMachine } from "./journaled_machine.ts";
import { openJournal } from "./restore.ts";

/** Connects a state machine to its journal, if it has one. */
export class JournalHandler implements Feature {
  readonly #m: JournaledMachine;
  readonly #clientTtl: number | undefined;
  #commits: Commits | undefined = undefined;
  #lastCommit: FactChange[] | undefined = undefined;
  /** Time at which the workers that the journal lists are removed, unless they have rejoined. */
  #rejoinDeadline = Infinity;

  /**
   * @param clientTtl Seconds that clients have to reconnect after a restart, if their sessions have fewer.
   */
  constructor(m: JournaledMachine, clientTtl: number | undefined) {
    this.#m = m;
    this.#clientTtl = clientTtl;
  }

  /** Gives the machine a journal, and restores the state that it describes. */
  open(stimulus: OpenJournal): void {
    const m = this.#m;
    this.#commits = openJournal(m, stimulus, this.#clientTtl);
    if (absentWorkers(m).length > 0) this.#rejoinDeadline = m.now + REJOIN_SECONDS;
  }

  /** Prepares the last commit. `keepsPeers`: whether clients and workers wait for the next scheduler. */
  close(keepsPeers: boolean): void {
    assert(this.#commits !== undefined, "A scheduler without a journal was told to close it");
    if (!keepsPeers) forgetPeers(this.#m, this.#commits);
    this.#lastCommit = this.#commits.takeChanges();
  }

  /** Handles the end of the commit in progress. */
  commitEnded(failure: string | undefined): void {
    this.#commits?.end(failure);
  }

  /**
   * Answers the stimulus with the id `ask` once the present state is committed; at once without a journal.
   */
  answerAfterCommit(ask: number): void {
    if (this.#commits === undefined) this.#m.answer(ask, { op: "wait-for-commit" });
    else this.#commits.answerAfterCommit(ask);
  }

  /** Returns whether an extension must handle a request. If not, the request has been answered. */
  admits(request: Request): boolean {
    return this.#commits?.requests.admit(request) ?? true;
  }

  /** Handles a worker that has kept its results and tasks from before a restart. */
  rejoin(stimulus: AddWorker): void {
    rejoinWorker(this.#m, stimulus, this.#commits?.gate);
  }

  /** Removes the absent workers whose address or name a new worker takes. Returns false if it was refused. */
  makeRoomFor(stimulus: AddWorker): boolean {
    const m = this.#m;
    const replaced = replacedWorkers(m, stimulus, this.#rejoinDeadline);
    for (const ws of replaced ?? []) settle(m, removeAbsent(m, ws, m.now));
    return replaced !== undefined;
  }

  /** Returns the time at which the next commit starts, or the wait for absent workers ends. */
  deadline(): number { // hot: per batch
    return Math.min(this.#rejoinDeadline, this.#commits?.deadline ?? Infinity);
  }

  /** Removes the workers that have not rejoined in time. */
  tick(now: number): void { // hot: per batch
    if (now < this.#rejoinDeadline) return;
    const m = this.#m;
    this.#rejoinDeadline = Infinity;
    for (const ws of absentWorkers(m)) {
      m.emit({ event: "worker-absent", worker: ws.address, seconds: REJOIN_SECONDS });
      settle(m, removeAbsent(m, ws, now));
    }
  }

  setBack(seconds: number): void {
    this.#rejoinDeadline -= seconds;
    this.#commits?.setBack(seconds);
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
function forgetPeers(m: JournaledMachine, commits: Commits): void {
  m.features.jobs.shutDown();
  for (const cs of m.clients.values()) {
    commits.clientChanged(cs);
    cs.session = null;
  }
  for (const { address } of m.workers.values()) commits.record("worker", [address], null);
}
