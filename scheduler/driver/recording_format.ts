/**
 * The format of a debug recording of a scheduler: JSON lines with the machine's options, and all stimuli with
 * their times. A new machine that replays the stimuli reaches the same state. A recording is not a durable
 * log.
 *
 * Only the version that wrote a recording can replay it, because the stimuli respond to its decisions.
 */

import { type BytesCodec, fromTagged, toTagged } from "../../protocol/values/tagged_json.ts";
import type { SchedulerStateOptions } from "../state/scheduler_state.ts";
import type { SchedulerStimulus } from "../state/model/stimulus.ts";

/** Version of the format. */
export const RECORDING_VERSION = 2;

const BASE64: BytesCodec = {
  write: (bytes) => bytes.toBase64(),
  read: (text) => Uint8Array.fromBase64(text as string),
};

/** Options of a machine that can be recorded. */
export type RecordedOptions = Omit<SchedulerStateOptions, "encodeError" | "ticketOf">;

/** Content of a line. */
export type RecordingEntry =
  /** First line. `journal` is the format version; `version` is the package version. */
  | { readonly journal: number; readonly version: string; readonly options: RecordedOptions }
  /** Stimuli that were handled together, and the time in seconds since the epoch. */
  | { readonly now: number; readonly stimuli: readonly SchedulerStimulus[] }
  /** Hash of the machine's snapshot after the stimuli of the lines before. */
  | { readonly digest: string };

/** Writes an entry as one line, without the line break. */
export function encodeEntry(entry: RecordingEntry): string {
  return JSON.stringify(toTagged(entry, BASE64));
}

/**
 * Parses one line.
 *
 * @throws {SyntaxError} If the line is not an entry of a recording in this format version.
 */
export function decodeEntry(line: string): RecordingEntry {
  const entry = fromTagged(JSON.parse(line), BASE64) as Partial<Record<string, unknown>>;
  if (typeof entry !== "object" || entry === null) {
    throw new SyntaxError("The line is not an entry of a scheduler recording");
  }
  if ("journal" in entry && entry["journal"] !== RECORDING_VERSION) {
    throw new SyntaxError(
      `The recording has format version ${entry["journal"]}, but only ${RECORDING_VERSION} is supported`,
    );
  }
  if (!("journal" in entry || "digest" in entry || Array.isArray(entry["stimuli"]))) {
    throw new SyntaxError("The line is not an entry of a scheduler recording");
  }
  return entry as unknown as RecordingEntry;
}
