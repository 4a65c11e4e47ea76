/**
 * Describes a journal file for `dask journal`. The description has names and counts, but no values, arguments
 * or hashes of session secrets.
 */

import { keyText } from "../protocol/msgpack/canonical_keys.ts";
import { standardState } from "./driver/create_state_machine.ts";
import { type Fact, StoredFacts } from "./state/model/journal_facts.ts";
import { journalInconsistent } from "./journal/errors.ts";
import { decodeRows } from "./journal/rows.ts";
import { readJournalFile } from "./journal/sqlite_store.ts";

/** The states by which tasks are counted. A `pending` task waits for its inputs, a worker or its client. */
export const SUMMARY_STATES = ["released", "pending", "processing", "memory", "erred"] as const;

/** Numbers of tasks by state. */
export type StateCounts = Readonly<Record<typeof SUMMARY_STATES[number], number>>;

/** What a journal contains. Each list is sorted by its first field. */
export interface JournalSummary {
  /** Version of the tables and facts. */
  readonly schemaVersion: number;
  /** Version of the serialized functions, arguments and values. */
  readonly payloadVersion: number;
  /** Size of the file. */
  readonly bytes: number;
  /** Id of the scheduler; null if none has committed yet. */
  readonly scheduler: string | null;
  /** The sessions that can be resumed. */
  readonly clients: readonly { id: string; host: string }[];
  /** The workers that can rejoin. */
  readonly workers: readonly { name: string; address: string; threads: number }[];
  /** The tasks that a restart would restore, by name and state. */
  readonly tasks: readonly ({ name: string } & StateCounts)[];
  /** Number of function bodies. */
  readonly functions: number;
  /** Keys of the unfinished tasks of `fireAndForget`. */
  readonly fireAndForget: readonly string[];
  /** The datasets, with the numbers of their Futures. */
  readonly datasets: readonly { name: string; futures: number }[];
  /** The variables that are set. */
  readonly variables: readonly { name: string; holds: "future" | "data" }[];
  /** The queues. `unacknowledged` items were sent to a client, and are not counted in `items`. */
  readonly queues: readonly {
    name: string;
    items: number;
    unacknowledged: number;
    capacity: number | null;
  }[];
  /** The semaphores and locks. A lock is a semaphore with one lease. */
  readonly semaphores: readonly { name: string; leases: number; maxLeases: number }[];
  /** Names of the locks that a `MultiLock` holds. */
  readonly multiLocks: readonly string[];
  /** Names of the events that are set. */
  readonly events: readonly string[];
  /** The top-level names of the metadata. */
  readonly metadata: readonly string[];
  /** The plugins that clients have registered. */
  readonly plugins: readonly { name: string; role: string; runtime: string }[];
  /** The ids of the joined workers and tokens that were revoked under 0.3, which kept them here. */
  readonly revoked: readonly string[];
}

/**
 * Reads a journal, which a scheduler may have open, and describes it.
 *
 * @throws {DistributedError} With code `JOURNAL_DAMAGED`, `JOURNAL_VERSION` or `JOURNAL_FILE`.
 */
export async function summarizeJournal(path: string): Promise<JournalSummary> {
  const { rows, schemaVersion, payloadVersion, bytes } = await readJournalFile(path);
  const all = decodeRows(path, rows);
  const tasks = countTasks(path, all);
  const facts = new StoredFacts(all);
  const names = (kind: "fire-and-forget" | "event" | "metadata") =>
    facts.of(kind).map(({ id: [name] }) => keyText(name)).sort();
  return {
    schemaVersion,
    payloadVersion,
    bytes,
    scheduler: facts.of("scheduler")[0]?.value.id ?? null,
    clients: facts.of("client").map(({ id: [id], value: { host } }) => ({ id, host }))
      .sort((a, b) => a.id < b.id ? -1 : 1),
    workers: byName(
      facts.of("worker").map(({ id: [address], value: { name, threads } }) => ({ name, address, threads })),
    ),
    tasks,
    functions: facts.of("function").length,
    fireAndForget: names("fire-and-forget"),
    datasets: byName(
      facts.of("dataset").map(({ id: [name], value }) => ({
        name: keyText(name),
        futures: value.keys.length,
      })),
    ),
    variables: byName(
      facts.of("variable").map(({ id: [name], value }) => ({
        name: keyText(name),
        holds: "key" in value ? "future" : "data",
      })),
    ),
    queues: queuesOf(facts),
    semaphores: semaphoresOf(facts),
    multiLocks: facts.of("multi-lock").flatMap(({ value }) => value.locks.map(keyText)).sort(),
    events: names("event"),
    metadata: names("metadata"),
    plugins: byName(facts.of("plugin").map(({ id: [role, runtime, name] }) => ({ name, role, runtime }))),
    revoked: facts.of("revoked").map(({ id: [id] }) => id).sort(),
  };
}

/**
 * Restores the facts in a state machine, because a journal does not store the states that follow from others.
 */
function countTasks(path: string, facts: readonly Fact[]): JournalSummary["tasks"] {
  const state = standardState({});
  try {
    state.handle([{ op: "open-journal", id: "", facts }], 0);
  } catch (cause) {
    throw journalInconsistent(path, cause);
  }
  const tasks = Object.entries(state.view.tasks.prefixStates()).map(([name, counts]) => {
    const { released = 0, waiting = 0, queued = 0, processing = 0, memory = 0, erred = 0 } = counts;
    const pending = waiting + queued + (counts["no-worker"] ?? 0);
    return { name, released, pending, processing, memory, erred };
  });
  return byName(tasks.filter((counts) => SUMMARY_STATES.some((name) => counts[name] > 0)));
}

function queuesOf(facts: StoredFacts): JournalSummary["queues"] {
  const itemsOf = Map.groupBy(facts.of("queue-item"), ({ id: [name] }) => name);
  return byName(
    facts.of("queue").map(({ id: [name], value: { capacity } }) => {
      const all = itemsOf.get(name) ?? [];
      const items = all.filter(({ value }) => value.token === null).length;
      const unacknowledged = all.length - items;
      return { name: keyText(name), items, unacknowledged, capacity: capacity > 0 ? capacity : null };
    }),
  );
}

function semaphoresOf(facts: StoredFacts): JournalSummary["semaphores"] {
  const leasesOf = Map.groupBy(facts.of("lease"), ({ id: [name] }) => name);
  return byName(
    facts.of("semaphore").map(({ id: [name], value: { maxLeases } }) => {
      return { name: keyText(name), leases: leasesOf.get(name)?.length ?? 0, maxLeases };
    }),
  );
}

function byName<const Item extends { name: string }>(items: Item[]): Item[] {
  return items.sort((a, b) => a.name < b.name ? -1 : a.name > b.name ? 1 : 0);
}
