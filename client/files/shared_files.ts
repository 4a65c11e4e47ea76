/**
 * Finds out whether workers, and the program, see the same local files. Workers answer outside their task
 * threads, so a busy one does not hold up the check.
 */

import type { DeadlineOptions } from "../../internal/async/deadline.ts";
import type { ListedFile, Listing, ListingDetail } from "../../protocol/messages/requests/list_files.ts";
import { SCHEDULER_OPERATIONS } from "../../protocol/messages/requests/scheduler_operations.ts";
import { isRecord } from "../../protocol/messages/types/field_validators.ts";
import type { SchedulerClient } from "../connection/scheduler_client.ts";

/** The names of workers, by address. */
export type WorkerNames = ReadonlyMap<string, string>;

/** Local paths that several processes must agree on. */
export interface SharedPaths {
  /** Files, folders or globs. */
  readonly paths: readonly string[];
  /** Where a relative path starts. */
  readonly directory: string;
  /** Whether the program must see the same as the workers. */
  readonly includesProgram: boolean;
  /** Whether to compare the folders at `paths` themselves, and not their files. Default: false. */
  readonly areFolders?: boolean;
}

/** The outcome of {@linkcode compareFiles}. */
export interface Comparison {
  /** Says who sees what, if they don't all see the same. */
  readonly difference?: string;
  /** The modification times of files whose copies have other times and the same bytes, by path. */
  readonly copies?: Readonly<Record<string, readonly string[]>>;
}

/** Stands for the client's own process among the addresses of workers. */
const PROGRAM = "";
/** Number of workers that a message names. */
const NAMES_MAX = 3;

/**
 * Returns the running workers. This package's scheduler leaves out those of Python itself.
 *
 * @param places Addresses, names or hosts of those that count. Default: all count.
 */
export async function workerNames(
  scheduler: SchedulerClient,
  places: readonly string[] | undefined,
  options: DeadlineOptions,
): Promise<WorkerNames> {
  const ask = () =>
    Promise.all([
      scheduler.runningWorkers(0, places ?? null, options),
      scheduler.ask(SCHEDULER_OPERATIONS.identity, { n_workers: -1 }, options, "workers"),
    ]);
  const [running, { workers }] = await scheduler.despiteRestarts(ask, options.signal);
  const own = running.filter((address) =>
    !scheduler.isPython || Reflect.get(workers[address] ?? {}, "runtime") === "deno"
  );
  return new Map(own.map((address) => [address, String(workers[address]?.name ?? address)]));
}

/**
 * Compares what some workers see. A file that changes meanwhile does not count, since processes that share
 * it look at different moments. Nor does a worker that can't answer.
 */
export async function compareFiles(
  scheduler: SchedulerClient,
  workers: WorkerNames,
  shared: SharedPaths,
  options: DeadlineOptions,
): Promise<Comparison> {
  const parties = [...workers.keys(), ...shared.includesProgram ? [PROGRAM] : []];
  if (parties.length < 2) return {};
  const list = (asked: readonly string[], detail: ListingDetail, paths = shared.paths) =>
    listingsOf(scheduler, asked, { paths, directory: shared.directory, detail }, options);
  const detail = shared.areFolders ? "folders" : "files";
  const digests = await list(parties, shared.areFolders ? detail : "digest");
  const groups = [...Map.groupBy(digests.keys(), (party) => digests.get(party)?.digest).values()];
  if (groups.length < 2) return {};

  // One member answers for its group.
  const speakers = new Map(groups.map((group) => [group[0] as string, group]));
  const who = (speaker: string) => namesOf(speakers.get(speaker) ?? [], workers);
  const [earlier, later] = [
    await list([...speakers.keys()], detail),
    await list([...speakers.keys()], detail),
  ];
  const [failed] = [...later].find(([party, { error }]) => error && earlier.get(party)?.error) ?? [];
  const listed = [...later.keys()].filter((party) => earlier.get(party)?.files && later.get(party)?.files);
  // If nobody can list the paths, the job's first task reports why.
  if (failed !== undefined && listed.length > 0) {
    return { difference: `the files can't be listed for ${who(failed)} (${later.get(failed)?.error})` };
  }
  const views = listed
    .map((party) => ({ party, before: byPath(earlier.get(party)), now: byPath(later.get(party)) }));
  const copies: Record<string, string[]> = {};
  for (const path of new Set(views.flatMap(({ now }) => [...now.keys()]))) {
    if (views.some(({ before, now }) => String(before.get(path)) !== String(now.get(path)))) continue;
    const seen = views.map(({ party, now }) => ({ party, file: now.get(path) }));
    const one = seen.find(({ file }) => file !== undefined) as typeof seen[number];
    const other = seen.find(({ file }) => file?.[1] !== one.file?.[1]);
    if (other !== undefined) {
      const difference = other.file === undefined
        ? `${path} exists for ${who(one.party)}, but not for ${who(other.party)}`
        : `${path} has ${one.file?.[1]} bytes for ${who(one.party)}, but ${other.file[1]} for ${
          who(other.party)
        }`;
      return { difference };
    }
    const copy = seen.find(({ file }) => file?.[2] !== one.file?.[2]);
    if (copy === undefined) continue;
    if (shared.areFolders) {
      return { difference: `${path} is another folder for ${who(one.party)} than for ${who(copy.party)}` };
    }
    copies[path] = [];
  }
  if (Object.keys(copies).length === 0) return {};

  const firsts = new Map<string, readonly [party: string, hash: string | undefined]>();
  for (const [party, { files = [] }] of await list([...speakers.keys()], "contents", Object.keys(copies))) {
    for (const [path, , version, hash] of files) {
      const [first, wanted] = firsts.get(path) ?? [party, hash];
      if (hash !== wanted) {
        return { difference: `${path} has other contents for ${who(first)} than for ${who(party)}` };
      }
      firsts.set(path, [first, wanted]);
      copies[path]?.push(version);
    }
  }
  return { copies };
}

/** Returns the listings of those who have answered. It is empty if they all are in this process. */
async function listingsOf(
  scheduler: SchedulerClient,
  parties: readonly string[],
  fields: { readonly paths: readonly string[]; readonly directory: string; readonly detail: ListingDetail },
  options: DeadlineOptions,
): Promise<Map<string, Listing>> {
  const { listFiles, PROCESS_ID } = await import("../../runtime/file_listing.ts");
  const [request, workers] = [
    { ...fields, process: PROCESS_ID },
    parties.filter((party) => party !== PROGRAM),
  ];
  const { broadcast, list_files } = SCHEDULER_OPERATIONS;
  const forDask = {
    msg: { op: "list_files", ...request },
    workers,
    hosts: null,
    nanny: false,
    on_error: "ignore",
  } as const;
  const ask = () =>
    scheduler.isPython
      ? scheduler.ask(broadcast, forDask, options, "the workers' files")
      : scheduler.ask(list_files, { ...request, workers }, options, "the workers' files");
  const replies = workers.length === 0 ? {} : await scheduler.despiteRestarts(ask, options.signal);
  const listings = parties.map((party): [string, Listing] => {
    const reply: unknown = Reflect.get(replies, party);
    return [party, party === PROGRAM ? { isInClientProcess: true } : isRecord(reply) ? reply : {}];
  });
  if (listings.every(([, { digest }]) => digest === undefined)) return new Map();
  const own = listings.some(([, { isInClientProcess }]) => isInClientProcess)
    ? await listFiles(fields, options.signal)
    : {};
  const all = listings.map(([party, listing]) => [party, listing.isInClientProcess ? own : listing] as const);
  return new Map(all.filter(([, { digest }]) => digest !== undefined));
}

function byPath(listing: Listing | undefined): Map<string, ListedFile> {
  return new Map(listing?.files?.map((file) => [file[0], file]));
}

function namesOf(parties: readonly string[], workers: WorkerNames): string {
  const names = parties.flatMap((party) => party === PROGRAM ? [] : [`"${workers.get(party)}"`]);
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : "";
  const ofWorkers = `${names.length === 1 ? "worker" : "workers"} ${
    names.slice(0, NAMES_MAX).join(", ")
  }${more}`;
  return [...parties.includes(PROGRAM) ? ["this program"] : [], ...names.length > 0 ? [ofWorkers] : []].join(
    " and ",
  );
}
