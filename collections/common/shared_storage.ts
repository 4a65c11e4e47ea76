/**
 * Checks that all workers which may run a job see the same at its local paths. Otherwise one worker's listing
 * would decide what is read, and the output would be scattered over several disks.
 */

import { fileURLToPath } from "node:url";
import {
  compareFiles,
  type Comparison,
  type SharedPaths,
  workerNames,
} from "../../client/files/shared_files.ts";
import { withSignal } from "../../client/options/task_options.ts";
import { sessionOf, withoutOptions } from "../../client/submitter.ts";
import { DistributedError } from "../../internal/errors.ts";
import { schemeOf } from "../../storage/storage.ts";
import type { Sink, Source } from "../formats/common/format.ts";
import type { Submitter } from "../../client/client.ts";

/** Paths of a job, and the workers that have agreed on them. */
interface Checked {
  readonly shared: SharedPaths;
  /** Makes the start of the error message. */
  readonly describe: (difference: string) => string;
  workers: ReadonlySet<string>;
}

/** The local paths of one job. Its methods throw a `DistributedError` with the code `"NOT_SHARED"`. */
export class SharedStorage {
  readonly #submitter: Submitter;
  readonly #wait: { readonly signal?: AbortSignal };
  #checked: Checked[] = [];

  constructor(submitter: Submitter, signal: AbortSignal | undefined) {
    this.#submitter = submitter;
    this.#wait = withSignal({}, signal);
  }

  /** Checks the local paths of a source. Returns it with the times of the copies that workers have. */
  async checkSource(source: Source): Promise<Source> {
    const paths = source.paths.map((path) => schemeOf(path) === "file" ? fileURLToPath(path) : path)
      .filter((path) => schemeOf(path) === undefined);
    if (paths.length === 0) return source;
    const shared = {
      paths,
      directory: source.directory ?? "/",
      includesProgram: source.directory !== undefined,
    };
    const { copies } = await this.#add(
      shared,
      (difference) => `Cannot read ${paths[0]}${paths.length > 1 ? " and other paths" : ""}: ${difference}`,
    );
    return copies === undefined ? source : { ...source, copies };
  }

  /** Checks the folder of an output, by a file that one worker has just written there. */
  async checkSink({ path, isRelative = false }: Sink, marker: string): Promise<void> {
    if (schemeOf(path) !== undefined) return;
    await this.#add(
      { paths: [marker], directory: "/", includesProgram: isRelative },
      (difference) => `Cannot write to ${path}: it is not one folder for all. The test file ${difference}`,
    );
  }

  /** Repeats the checks if workers have joined since. No later call repeats them again. */
  async finish(): Promise<void> {
    const due = this.#checked;
    this.#checked = [];
    for (const checked of due) await this.#check(checked);
  }

  async #add(shared: SharedPaths, describe: Checked["describe"]): Promise<Comparison> {
    const checked = { shared, describe, workers: new Set<string>() };
    const comparison = await this.#check(checked);
    this.#checked.push(checked);
    return comparison;
  }

  async #check(checked: Checked): Promise<Comparison> {
    const [, options] = withoutOptions(this.#submitter, ["workers", "allowOtherWorkers"]);
    const { scheduler } = sessionOf(this.#submitter);
    const workers = await workerNames(
      scheduler,
      options.allowOtherWorkers ? undefined : options.workers,
      this.#wait,
    );
    if (checked.workers.isSupersetOf(workers)) return {};
    checked.workers = new Set(workers.keys());
    const comparison = await compareFiles(scheduler, workers, checked.shared, this.#wait);
    if (comparison.difference === undefined) return comparison;
    const relative = checked.shared.includesProgram
      ? ". A relative path must also mean the same for this program; an absolute one need not"
      : "";
    throw new DistributedError(
      "NOT_SHARED",
      `${
        checked.describe(comparison.difference)
      }. Use a folder that is mounted at this path on all machines, ` +
        `or an s3: URL, or keep the job on one machine with client.with({ workers })${relative}`,
    );
  }
}
