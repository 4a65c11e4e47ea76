/** Records all stimuli of a scheduler in a file, for `deno task replay`. */

import { createHash } from "node:crypto";
import { getLogger } from "../../runtime/config/logging.ts";
import { messageOf } from "../../internal/errors.ts";
import { VERSION } from "../../internal/versions.ts";
import {
  encodeEntry,
  type RecordedOptions,
  RECORDING_VERSION,
  type RecordingEntry,
} from "./recording_format.ts";
import type { SchedulerSnapshot } from "../state/views/snapshot.ts";
import type { SchedulerStimulus } from "../state/model/stimulus.ts";

const logger = getLogger("distributed.scheduler");

/** Minimum number of stimuli between two digests of the whole state. */
export const DIGEST_EVERY = 100;
/**
 * Computing a digest visits every task. Digests are spaced out so that, on average, at most this many tasks
 * are visited per stimulus.
 */
const TASKS_PER_STIMULUS = 5;

/** The part of the machine that a recorder needs. */
export interface Recorded {
  /** Returns a copy of the whole state. */
  snapshot(): SchedulerSnapshot;
}

/** SHA-256 of a snapshot, hexadecimal. */
export function digestOf(snapshot: SchedulerSnapshot): string {
  return createHash("sha256").update(JSON.stringify(snapshot, withoutBigInts)).digest("hex");
}

/**
 * A `JSON.stringify` replacer that converts bigints to strings. JSON can't represent them, and the info that
 * workers report may contain some.
 */
function withoutBigInts(_name: string, value: unknown): unknown {
  return typeof value === "bigint" ? `${value}n` : value;
}

/** Encodes stimuli as lines of text. */
export class StimulusRecorder {
  /** The header line; undefined once it is written. */
  #header: RecordingEntry | undefined;
  readonly #write: (line: string) => void;
  #count = 0;
  #nextDigest = DIGEST_EVERY;
  #hasFailed = false;

  /** @param write Called with each line, without a line break. Not called until the first stimulus. */
  constructor(options: RecordedOptions, write: (line: string) => void) {
    this.#header = { journal: RECORDING_VERSION, version: VERSION, options };
    this.#write = write;
  }

  /**
   * Records stimuli before they are handled, so that a stimulus that breaks an invariant is in the file, too.
   * If they can't be encoded, for example because the line would exceed the maximum string length, recording
   * stops and an error is logged.
   */
  record(stimuli: readonly SchedulerStimulus[], now: number, machine: Recorded): void {
    if (this.#hasFailed) return;
    try {
      this.#record(stimuli, now, machine);
    } catch (error) {
      this.#hasFailed = true;
      logger.error(`Stopped recording scheduler events: ${messageOf(error)}`);
    }
  }

  #record(stimuli: readonly SchedulerStimulus[], now: number, machine: Recorded): void {
    if (this.#header !== undefined) this.#put(this.#header);
    this.#header = undefined;
    if (this.#count >= this.#nextDigest) {
      const snapshot = machine.snapshot();
      this.#put({ digest: digestOf(snapshot) });
      this.#nextDigest = this.#count + Math.max(DIGEST_EVERY, snapshot.tasks.length / TASKS_PER_STIMULUS);
    }
    this.#count += stimuli.length;
    this.#put({ now, stimuli });
  }

  #put(entry: RecordingEntry): void {
    this.#write(encodeEntry(entry));
  }
}

/**
 * The file to which a recording is written. Only this user account can read it, because it contains
 * functions, arguments and results of all clients.
 */
export class RecordingFile implements Disposable {
  readonly #path: string;
  readonly #encoder = new TextEncoder();
  #file: Deno.FsFile | null;
  #isTruncated = false;

  private constructor(path: string, file: Deno.FsFile) {
    this.#path = path;
    this.#file = file;
  }

  /**
   * Checks that the file can be written, before the scheduler starts.
   *
   * @throws {Deno.errors.NotCapable} If the process lacks write permission. It does not prompt for it.
   */
  static check(path: string): void {
    if (Deno.permissions.querySync({ name: "write", path }).state === "granted") return;
    throw new Deno.errors.NotCapable(`Cannot record to "${path}": add --allow-write=${path}`);
  }

  /**
   * Opens the file. It is truncated only by the first write, so a scheduler that fails to start leaves an
   * earlier recording intact.
   */
  static async open(path: string): Promise<RecordingFile> {
    RecordingFile.check(path);
    try {
      const file = await Deno.open(path, { write: true, create: true, mode: 0o600 });
      // `mode` does not apply to a file that already exists, so restrict access before writing anything.
      if (Deno.build.os !== "windows") await Deno.chmod(path, 0o600);
      return new RecordingFile(path, file);
    } catch (cause) {
      throw new Error(`Cannot record to "${path}": ${messageOf(cause)}`, { cause });
    }
  }

  /**
   * Appends a line. If that fails, for example on a full disk, recording ends and the scheduler continues.
   */
  write(line: string): void {
    const file = this.#file;
    if (file === null) return;
    try {
      if (!this.#isTruncated) file.truncateSync();
      this.#isTruncated = true;
      for (let rest = this.#encoder.encode(`${line}\n`); rest.length > 0;) {
        rest = rest.subarray(file.writeSync(rest));
      }
    } catch (error) {
      logger.error(`Cannot record to "${this.#path}" any longer: ${messageOf(error)}`);
      this[Symbol.dispose]();
    }
  }

  /** Closes the file; later lines are ignored. */
  [Symbol.dispose](): void {
    this.#file?.close();
    this.#file = null;
  }
}
