/**
 * Takes snapshots of the cluster for the dashboard, one per second while a page is open. A snapshot has a
 * sample for the charts (`moment`) and, if due, the tables of workers and tasks (`present`).
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { Picture } from "../extensions/dashboard/dashboard.ts";
import type { ExtensionRequest } from "../state/model/extension_requests.ts";

/** Minimum milliseconds between two snapshots. */
const PAUSE_MS = 1000;
/**
 * Maximum fraction of the scheduler's time that is spent on snapshots. In a very large cluster, snapshots are
 * taken less often to stay within it.
 */
const SHARE_MAX = 0.02;
/**
 * Maximum average bytes per second of table updates sent to each viewer. With 1,000 workers the tables have
 * about 90 kB, so they are sent every four seconds. The charts still update every second.
 */
const PRESENT_BYTES_PER_SECOND = 25_000;
/** Maximum age and total size of the samples that are kept for pages that open later. */
const KEPT_SECONDS = 120;
const KEPT_BYTES = 2_000_000;

/** What snapshots need from the scheduler. */
export interface SnapshotSource {
  /** Source of time and timers. */
  readonly clock: Clock;
  /** Id of the scheduler. */
  readonly id: string;
  /** Sends a request to an extension of the state machine. */
  request(request: ExtensionRequest, signal: AbortSignal): Promise<unknown>;
}

/** A chart sample, encoded as a server-sent event. */
interface KeptMoment {
  readonly number: number;
  readonly time: number;
  readonly event: Uint8Array;
}

/** The latest snapshots, encoded as server-sent events. */
export class DashboardSnapshots {
  readonly #source: SnapshotSource;
  readonly #encoder = new TextEncoder();
  #moments: KeptMoment[] = [];
  /** The latest tables of workers and tasks, and the sequence number of the snapshot that included them. */
  #present: Omit<KeptMoment, "time"> = { number: 0, event: new Uint8Array() };
  /** Earliest time at which a snapshot includes the tables of workers and tasks again. */
  #nextPresent = -Infinity;
  #count = 0;
  /** Earliest time of the next snapshot. */
  #next = -Infinity;
  #taking: Promise<void> | undefined;

  /** No snapshot is taken until a page asks for one. */
  constructor(source: SnapshotSource) {
    this.#source = source;
  }

  /** Returns the events after sample number `last`, and the number of the latest sample. */
  async since(last: number): Promise<{ readonly last: number; readonly events: readonly Uint8Array[] }> {
    if (this.#source.clock.now() >= this.#next) {
      this.#taking ??= this.#take().finally(() => this.#taking = undefined);
    }
    await this.#taking;
    const events = [...this.#moments, this.#present].filter(({ number }) => number > last);
    return { last: this.#count, events: events.map(({ event }) => event) };
  }

  /** Waits until the next snapshot is due. */
  pause(signal: AbortSignal): Promise<void> {
    const { clock } = this.#source;
    return clock.sleep(Math.max(this.#next - clock.now(), 1), signal);
  }

  /** Encodes a server-sent event. A page that reconnects sends the last `id` that it received. */
  event(name: string, data: unknown, id?: string): Uint8Array {
    const lines = [
      `event: ${name}`,
      `data: ${JSON.stringify(data)}`,
      ...id === undefined ? [] : [`id: ${id}`],
    ];
    return this.#encoder.encode(`${lines.join("\n")}\n\n`);
  }

  async #take(): Promise<void> {
    const { clock, id } = this.#source;
    const begin = clock.now();
    const { signal } = new AbortController();
    const isWhole = begin >= this.#nextPresent;
    const { moment, present } = await this.#source.request({ op: "picture", isWhole }, signal) as Picture;
    const number = ++this.#count;
    this.#moments.push({ number, time: moment.time, event: this.event("moment", moment, `${id}/${number}`) });
    if (isWhole) {
      this.#present = { number, event: this.event("present", present) };
      this.#nextPresent = begin + 1000 * this.#present.event.length / PRESENT_BYTES_PER_SECOND;
    }
    let room = KEPT_BYTES;
    const isKept = ({ time, event }: KeptMoment) =>
      (room -= event.length) > 0 && time > moment.time - KEPT_SECONDS;
    this.#moments = this.#moments.slice(this.#moments.findLastIndex((kept) => !isKept(kept)) + 1);
    this.#next = begin + Math.max(PAUSE_MS, (clock.now() - begin) / SHARE_MAX);
  }
}
