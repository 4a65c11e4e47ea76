/**
 * The hidden folder in which jobs collect their files, and which decides who may replace the output.
 *
 * Each job has a sub-folder. The file `owner` names the job that began last, and only that job may begin a
 * commit. Stores have no locks, and a job may have been killed, so a later job never waits. When it begins,
 * it deletes the files of the jobs that are not committing. It stops the others only when it commits itself,
 * because they have changed the output already, and it may still fail.
 */

import { joinUrl, type Storage } from "../../storage/storage.ts";
import { mapConcurrently } from "./common/concurrency.ts";
import type { Destination, Sink } from "./common/format.ts";
import { splitUrl } from "./manifest.ts";

const STAGING = ".dask-staging";
/** The empty file in a job's sub-folder that marks its commit. */
const COMMITTING = "committing";

/** The staging folder of an output, as one job sees it. */
export class Staging {
  readonly destination: Destination;
  readonly #storage: Storage;
  readonly #root: string;

  constructor(storage: Storage, { sink, job }: { readonly sink: Sink; readonly job: string }) {
    const [folder, name] = splitUrl(sink.path);
    this.#storage = storage;
    this.#root = sink.options.singleFile ? `${folder}.${name}${STAGING}` : joinUrl(sink.path, STAGING);
    this.destination = { sink, job, owner: joinUrl(this.#root, "owner"), staging: joinUrl(this.#root, job) };
  }

  /** Makes this job the owner, and deletes the files of earlier jobs that are not committing. */
  async begin(): Promise<void> {
    const { job, owner } = this.destination;
    // Listed first, so that a slow call does not delete the files of a later job.
    const { files, folders } = await this.#storage.entries(this.#root);
    await mapConcurrently(files, (name) => this.#storage.erase(joinUrl(this.#root, name)));
    await this.#storage.write(owner, [new TextEncoder().encode(job)]);
    await mapConcurrently(
      folders,
      async (other) => await this.isCommitting(other) || await this.remove(other),
    );
  }

  /**
   * Marks this job as committing. Returns the earlier jobs that have such a mark, or `undefined` if this job
   * is not the owner.
   */
  async beginCommit(): Promise<string[] | undefined> {
    const { job } = this.destination;
    const others = (await this.#storage.entries(this.#root)).folders.filter((other) => other !== job);
    // In the opposite order to `begin`: either this job sees the new owner, or the new owner sees the mark.
    await this.#storage.write(this.#markOf(job), []);
    if (!await this.isOwner()) return undefined;
    const isMarked = await mapConcurrently(others, (other) => this.isCommitting(other));
    return others.filter((_, i) => isMarked[i]);
  }

  /** Whether no job has begun after this one. */
  async isOwner(): Promise<boolean> {
    const { job, owner } = this.destination;
    const file = await this.#storage.stat(owner);
    return file !== undefined && new TextDecoder().decode(await this.#storage.readBytes(file)) === job;
  }

  /** Whether a job has begun a commit, and no later job has stopped it. */
  async isCommitting(job: string): Promise<boolean> {
    return await this.#storage.stat(this.#markOf(job)) !== undefined;
  }

  /** Deletes the files of a job, which stops its commit. */
  async remove(job: string): Promise<void> {
    // First, because a job with the mark takes a missing file for one that it has moved.
    await this.#storage.erase(this.#markOf(job));
    await this.#removeTree(joinUrl(this.#root, job));
  }

  /** Deletes all that this job has put here. */
  async end(): Promise<void> {
    await this.remove(this.destination.job);
    if (await this.isOwner()) await this.#storage.erase(this.destination.owner);
    await this.#storage.removeFolder(this.#root);
  }

  #markOf(job: string): string {
    return joinUrl(this.#root, `${job}/${COMMITTING}`);
  }

  async #removeTree(folder: string): Promise<void> {
    const { files, folders } = await this.#storage.entries(folder);
    await mapConcurrently(files, (name) => this.#storage.erase(joinUrl(folder, name)));
    await mapConcurrently(folders, (name) => this.#removeTree(joinUrl(folder, name)));
    await this.#storage.removeFolder(folder);
  }
}
