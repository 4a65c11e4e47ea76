/** Warns if the workers don't share a local cache folder. Each then finds only its own results. */

import { getLogger } from "../../runtime/config/logging.ts";
import { compareFiles, workerNames } from "../files/shared_files.ts";
import type { SchedulerClient } from "../connection/scheduler_client.ts";

const logger = getLogger("distributed.client");

/** Milliseconds after which a check is given up. The last one delays the client's close. */
const CHECK_MS = 5000;

/** Checks each folder at its first use, and again at the end, since workers may only then have made it. */
export class UnsharedFolders {
  readonly #scheduler: SchedulerClient;
  /** For each folder: whether its first check has warned. */
  readonly #checks = new Map<string, Promise<boolean>>();

  constructor(scheduler: SchedulerClient) {
    this.#scheduler = scheduler;
  }

  /**
   * Starts to check a folder, unless it is known or in S3.
   *
   * @throws {DistributedError} If the scheduler is Dask's, which supports no cache.
   */
  add(folder: string): void {
    this.#scheduler.refuseOnDask('does not support the option "cache": use this package\'s scheduler');
    if (!/^s3:/i.test(folder) && !this.#checks.has(folder)) this.#checks.set(folder, this.#check(folder));
  }

  /** Checks the folders once more. Never rejects. */
  async finish(): Promise<void> {
    await Promise.all(
      Array.from(this.#checks, async ([folder, first]) => await first || await this.#check(folder)),
    );
  }

  async #check(folder: string): Promise<boolean> {
    try {
      const options = { timeout: CHECK_MS };
      const shared = { paths: [folder], directory: folder, includesProgram: false, areFolders: true };
      const workers = await workerNames(this.#scheduler, undefined, options);
      const { difference } = await compareFiles(this.#scheduler, workers, shared, options);
      if (difference === undefined) return false;
      logger.warning(
        `The workers don't share the cache: ${difference}. Each finds only the results that it has stored, ` +
          "and computes the others again. Use a folder that is mounted on all machines, or an s3: URL",
      );
      return true;
    } catch { // results don't depend on the check
      return false;
    }
  }
}
