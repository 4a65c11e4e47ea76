/** Rebuilds a scheduler's state from the facts of its journal. */

import { assert } from "../../../../internal/assert.ts";
import type { ClientId } from "../../../../protocol/messages/types/field_validators.ts";
import { removeClient } from "../../handlers/client_stimuli.ts";
import { wantTask } from "../../handlers/graph.ts";
import { ClientState } from "../../model/records/client_state.ts";
import { StoredFacts } from "../../model/journal_facts.ts";
import type { OpenJournal } from "../../model/stimulus.ts";
import { State, type TaskState } from "../../model/records/task_state.ts";
import { runTransitions } from "../../transitions/transitions.ts";
import { listExpectations } from "./absent_workers.ts";
import { Commits } from "./commits.ts";
import type { JournaledMachine } from "./journaled_machine.ts";
import { restoreClients, restoreCounters, restoreWorkers } from "./peer_facts.ts";
import { restoreTasks } from "./restore_tasks.ts";

/** Name of the pseudo-client that keeps all tasks while it is not yet known which are needed. */
const RESTORING = "restoring-journal" as ClientId;

/**
 * Gives an empty machine a journal, and the state that the journal's facts describe.
 *
 * @param clientTtl Seconds that the clients have to reconnect, unless their sessions last longer.
 * @throws {AssertionError} If the facts contradict each other.
 */
export function openJournal(
  m: JournaledMachine,
  { id, facts: all }: OpenJournal,
  clientTtl: number | undefined,
): Commits {
  assert(
    m.journal === null && m.tasks.size === 0,
    "A journal is opened by a scheduler that is already running",
  );
  const journal = m.journal = new Commits(m, id);
  const facts = new StoredFacts(all);
  const [own] = facts.of("scheduler");
  assert(own !== undefined || all.length === 0, "The fact about the scheduler itself is missing");
  journal.record("scheduler", [], null); // starts a first commit, which writes this fact anew
  if (own === undefined) return journal;

  restoreClients(m, facts, clientTtl);
  restoreWorkers(m, facts);
  m.takeAnswers(); // drops the events of these steps: no connection was made or broken
  m.features.jobs.restore(facts);
  journal.isRestoring = true;
  restoreTasks(m, facts);
  journal.isRestoring = false;
  const frees = restoreCounters(m, own.value);
  for (const { id: [limit], value } of facts.of("rate")) m.features.limiters.restore(limit, value.nextAt);
  journal.requests.restore(facts);
  m.extensions.restore(m, facts);
  m.features.taskMemory.add(m.tasks.values()); // also beyond the limit: this work was accepted
  const clients = m.features.disconnectedClients.size;
  startNeededTasks(m);

  m.outbox.take(); // the lists below replace these messages
  for (const ws of m.workers.values()) listExpectations(m, ws, frees);
  m.emit({ event: "journal-restored", tasks: m.tasks.size, clients, workers: m.workers.size });
  return journal;
}

/** Starts the tasks that are wanted, and forgets those that only lost clients wanted. */
function startNeededTasks(m: JournaledMachine): void {
  const keeper = new ClientState(RESTORING, m.now);
  keeper.isInternal = true;
  m.clients.set(RESTORING, keeper);
  const [wanted, unwanted]: [TaskState[], TaskState[]] = [[], []];
  for (const ts of m.tasks.values()) {
    if (ts.state !== State.RELEASED) wantTask(m, keeper, ts);
    else if (ts.whoWants.size > 0) wanted.push(ts);
    else if (ts.dependents.size === 0) unwanted.push(ts);
  }
  m.recommendAll(wanted, State.WAITING);
  m.recommendAll(unwanted, State.FORGOTTEN); // runs first, so that an input's error can't spread to them
  runTransitions(m);

  removeClient(m, RESTORING);
  for (const ts of m.tasks.values()) {
    if (ts.state === State.RELEASED && ts.isData) m.recommendations.add(ts, State.FORGOTTEN);
    // A lost result was being recomputed for a dependent that has not survived.
    else if (ts.state !== State.RELEASED && ts.isDeferred && !ts.needed) {
      m.recommendations.add(ts, State.RELEASED);
    }
  }
  runTransitions(m);
}
