/** The `client.ts story KEY ADDRESS` command: shows a task's transitions and its current state. */

import type { Comm } from "../../comm/core/comm.ts";
import { printable } from "../../internal/escape_for_display.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { StoryRow } from "../../protocol/messages/requests/coordination.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { keyText } from "../../protocol/msgpack/canonical_keys.ts";
import { call } from "../../comm/rpc/send_recv.ts";
import { type ClusterDump, keyIn, placeIn, storyIn } from "./dump.ts";
import { parseClusterOrDump } from "./cluster_or_dump_args.ts";
import { resolveKeyPrefix } from "./resolve_key_prefix.ts";
import { printText } from "../program/run_as_process.ts";
import { type CommandTarget, searchOf, type Subcommand } from "./subcommand.ts";
import { table } from "../program/table.ts";
import { namesOf, requestWorkerNames } from "./worker_names.ts";

/** The `story` command. */
export const STORY: Subcommand = {
  about: "What happened to a task: its states, when, and why",
  run: async (args) => {
    const look = await parseClusterOrDump("story", `${STORY.about}.`, args, { operand: "KEY" });
    if (look === undefined) return;
    const { dump, operand } = look;
    if (dump === undefined) return printText(await fetchStory(look, operand));
    printText(storyFrom(dump, operand as Key));
  },
};

/**
 * Returns the output of `story`.
 *
 * @param typed A task's key, a prefix of it, or a stimulus id.
 * @throws {Error} If the scheduler knows nothing that matches.
 */
export async function fetchStory(question: CommandTarget, typed: string): Promise<string> {
  using search = searchOf(question);
  await using comm = await search.reach();
  const ifNone =
    ", and no recorded transitions for that key. To find a task that no longer exists, give its full key";
  return await storyOf(comm, typed as Key, search.signal) ??
    await storyOf(comm, await resolveKeyPrefix(comm, typed, search.signal, ifNone), search.signal) ?? "";
}

async function storyOf(
  comm: Comm,
  key: Key,
  signal: AbortSignal | undefined,
): Promise<string | undefined> {
  const { get_story: story, get_task_status: status, who_has: whoHas } = SCHEDULER_OPERATIONS;
  const rows = await call(comm, story, { keys_or_stimuli: [key] }, signal);
  const state = (await call(comm, status, { keys: [key] }, signal))[key] ?? null;
  const holders = state === "memory" ? (await call(comm, whoHas, { keys: [key] }, signal))[key] ?? [] : [];
  return storyText(
    key,
    rows,
    state,
    holders.length === 0 ? [] : holders.map(await requestWorkerNames(comm, signal)),
  );
}

function storyFrom(dump: ClusterDump, typed: Key): string {
  const nameOf = namesOf(dump.status.identity.workers);
  const of = (key: Key) => {
    const { state, holders } = placeIn(dump, key);
    return storyText(key, storyIn(dump, key), state, holders.map(nameOf));
  };
  return of(typed) ?? of(keyIn(dump, typed)) ?? "";
}

function storyText(
  key: Key,
  rows: readonly StoryRow[],
  state: string | null,
  holders: readonly string[],
): string | undefined {
  if (rows.length === 0 && state === null) return undefined;
  const now = state === null
    ? "The scheduler has no such task now"
    : `${printable(keyText(key))} is in state "${state}"${
      holders.length === 0 ? "" : `, on ${holders.join(", ")}`
    }`;
  if (rows.length === 0) return `${now}; the scheduler has no transitions recorded for it\n`;
  const lines = rows.map(([, from, to, , cause, time]) => [
    new Date(time * 1000).toISOString(),
    from,
    to,
    cause,
  ]);
  return `${table(["time", "from", "to", "because of"], lines)}\n\n${now}\n`;
}
