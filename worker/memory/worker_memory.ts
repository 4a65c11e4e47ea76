/** Sets up a worker's memory management: its limit, its result store, and its place under the governor. */

import { absolutePath } from "../../internal/absolute_path.ts";
import { getLogger } from "../../runtime/config/logging.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { messageOf } from "../../internal/errors.ts";
import { AsyncTaskGroup } from "../../internal/async/async_task_group.ts";
import { type MemoryThresholds, TRANSFER_SHARE } from "../../runtime/memory/policy.ts";
import { bytesText } from "../../internal/units.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { LocalDisk } from "../executor/executor.ts";
import { type GovernedWorker, type MemoryGovernor, processGovernor } from "./memory_governor.ts";
import { machineMemory, parseMemoryLimit } from "./memory_limit.ts";
import { MemoryStore } from "./memory_store.ts";
import { BufferRecycler } from "./buffer_recycler.ts";
import type { SpillCompression } from "./spill_compression.ts";
import { SpillFolder } from "./spill_folder.ts";
import { SpillingStore } from "./spilling_store.ts";
import type { Store } from "./store.ts";
import { makeParent, removeStaleDirectories } from "../../runtime/memory/scratch_directory.ts";

const logger = getLogger("distributed.worker.memory");

/** A worker's memory settings. */
export interface MemorySettings extends MemoryThresholds {
  readonly limit: number | string;
  /** The `localDirectory` option; if undefined, `temporaryDirectory` is used. */
  readonly directory: string | undefined;
  /** The `temporary-directory` setting, used if permissions allow; undefined for the system's default. */
  readonly temporaryDirectory: string | undefined;
  /** Cap on incoming transfers in flight, as a fraction of the limit; `Infinity` for no cap. */
  readonly transfer: number;
  /** Maximum number of bytes on disk. */
  readonly maxSpill: number;
  /** Which results are compressed on disk. */
  readonly spillCompression: SpillCompression;
  /** Milliseconds between checks of the process's memory usage. */
  readonly intervalMs: number;
}

/** A worker's memory limit and result store. */
export class WorkerMemory implements AsyncDisposable {
  /** Memory limit in bytes; 0 for no limit. */
  readonly limit: number;
  /** Directory for spilled results; empty if spilling is off. */
  readonly directory: string;
  /** The result store. */
  readonly store: Store;
  /** The governor of the process. */
  readonly governor: MemoryGovernor;
  readonly #settings: MemorySettings;
  readonly #clock: Clock;
  readonly #scope: AsyncTaskGroup | undefined;
  #membership: Disposable | undefined;
  #closing: Promise<void> | undefined;

  private constructor(
    settings: MemorySettings,
    limit: number,
    directory: string,
    clock: Clock,
    onLost: (key: Key) => void,
    governor: MemoryGovernor,
  ) {
    this.#settings = settings;
    this.#clock = clock;
    this.governor = governor;
    this.limit = limit;
    this.directory = directory;
    const recycler = new BufferRecycler(clock);
    if (directory === "") {
      this.store = new MemoryStore(recycler);
      return;
    }
    this.#scope = new AsyncTaskGroup();
    this.store = new SpillingStore({
      folder: new SpillFolder(directory, settings.spillCompression),
      target: limit * settings.target,
      maxSpill: settings.maxSpill,
      admissions: governor.admissions,
      mayCopy: (nbytes) => governor.mayCopy(nbytes),
      recycler,
      scope: this.#scope,
      clock,
      onLost,
    });
  }

  /** Returns the byte limits for incoming transfers: in total, and per transfer (at most `messageBytes`). */
  transferLimits(
    messageBytes = Infinity,
  ): { transferIncomingBytesLimit: number; transferMessageBytesLimit: number } {
    const limit = this.limit || Infinity;
    return {
      transferIncomingBytesLimit: this.limit === 0 ? Infinity : limit * this.#settings.transfer,
      transferMessageBytesLimit: Math.min(messageBytes, Math.ceil(limit * TRANSFER_SHARE)),
    };
  }

  /**
   * Determines the memory limit and spill directory for a worker with `nthreads` threads.
   *
   * @param onLost Called with the key of a spilled result that has become unreadable.
   * @throws {RangeError} If the limit cannot be parsed.
   * @throws {Deno.errors.NotCapable} If a directory was given, and this process may not read and write it.
   */
  static async open(
    settings: MemorySettings,
    nthreads: number,
    clock: Clock,
    onLost: (key: Key) => void = () => {},
    governor: MemoryGovernor = processGovernor,
  ): Promise<WorkerMemory> {
    const limit = parseMemoryLimit(settings.limit, nthreads, await machineMemory());
    const canSpill = limit > 0 && Math.min(settings.target, settings.spill) < Infinity;
    const directory = canSpill ? await folderFor(settings) : "";
    if (directory !== "") {
      await removeStaleDirectories(directory).catch((error) =>
        logger.warning(`Cannot clean up leftovers of other workers in "${directory}": ${messageOf(error)}`)
      );
      // Create and test the directory only after the clean-up above, which may free space on a full disk.
      if (settings.directory !== undefined) makeParent(directory);
    }
    return new WorkerMemory(settings, limit, directory, clock, onLost, governor);
  }

  /** Formats the limit for the log. */
  toString(): string {
    return this.limit === 0 ? "no limit" : bytesText(this.limit);
  }

  /**
   * The limit on the inputs of the tasks that run at once, for a worker with a nanny: with a copy of each,
   * they stay below the pause threshold.
   */
  get inputLimit(): { runningInputBytesLimit: number } {
    return { runningInputBytesLimit: (this.limit || Infinity) * this.#settings.pause / 2 };
  }

  /** Where tasks may keep files, if their results are not for the store; undefined if spilling is off. */
  get disk(): LocalDisk | undefined {
    const { directory } = this;
    const { maxSpill } = this.#settings;
    if (directory === "") return undefined;
    return { directory, maxBytes: maxSpill === Infinity ? null : maxSpill, adoptsFiles: false };
  }

  /** Puts the worker under the governor. */
  watch(
    hasNanny: boolean,
    callbacks: Pick<GovernedWorker, "isBusy" | "askThreads" | "replaceIdle" | "onPause">,
  ): void {
    if (this.#closing !== undefined) return;
    const { store, limit } = this;
    const spilling = store instanceof SpillingStore ? store : undefined;
    this.#membership = this.governor.add({
      clock: this.#clock,
      limit,
      thresholds: { ...this.#settings, terminate: hasNanny ? this.#settings.terminate : Infinity },
      intervalMs: this.#settings.intervalMs,
      ...callbacks,
      results: () => {
        const nbytes = store.nbytes.memory;
        return {
          nbytes,
          mayLeave: spilling?.mayEvict ?? nbytes > 0,
          isSpilling: spilling?.isWriting ?? false,
        };
      },
      evict: spilling && ((nbytes) => spilling.evict(nbytes)),
    });
  }

  /** Stops monitoring, and frees all results in memory and on disk. Idempotent. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#closing ??= this.#close();
  }

  async #close(): Promise<void> {
    // Free the memory now, or other workers in this process would count it as their own.
    this.store.recycler?.close();
    this.store.clear();
    this.#membership?.[Symbol.dispose]();
    await this.#scope?.close();
    if (!(this.store instanceof SpillingStore)) return;
    await this.store[Symbol.asyncDispose]().catch((error) =>
      // Only log the failure, because it must not stop the worker from closing.
      logger.warning(`Cannot remove results from "${this.directory}": ${messageOf(error)}`)
    );
  }
}

/**
 * Returns the spill directory: a configured one, else the system's temporary directory; empty if none is
 * usable.
 */
async function folderFor({ directory, temporaryDirectory }: MemorySettings): Promise<string> {
  if (directory !== undefined) {
    if (await isAllowed(directory)) return directory;
    throw new Deno.errors.NotCapable(
      `No permission to spill results to "${directory}": add --allow-read="${directory}" and ` +
        `--allow-write="${directory}", or omit the local directory`,
    );
  }
  if (temporaryDirectory !== undefined) return await isAllowed(temporaryDirectory) ? temporaryDirectory : "";
  if ((await Deno.permissions.query({ name: "write" })).state !== "granted") return "";
  try {
    const probe = await Deno.makeTempDir(); // the only way to find the temp directory
    await Deno.remove(probe);
    const folder = absolutePath(probe).replace(/[/\\][^/\\]*$/, "");
    return await isAllowed(folder) ? folder : "";
  } catch (error) {
    logger.warning(
      `Spilling is off, because the system has no usable temporary directory: ${messageOf(error)}`,
    );
    return "";
  }
}

/** Whether this process has read and write permission for `path`. Never prompts. */
async function isAllowed(path: string): Promise<boolean> {
  const read = await Deno.permissions.query({ name: "read", path });
  const write = await Deno.permissions.query({ name: "write", path });
  return read.state === "granted" && write.state === "granted";
}
