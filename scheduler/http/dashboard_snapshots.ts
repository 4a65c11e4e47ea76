/**
 * Takes snapshots of the cluster for the dashboard. A sample for the charts (`moment`) is taken every second,
 * and kept for pages that open later. The tables of workers and tasks (`present`) are collected only while a
 * page is open.
 */

import type { Updates } from "../../comm/http/event_stream.ts";
import type { Clock } from "../../internal/async/clock.ts";
import { orAborted } from "../../internal/async/deadline.ts";
import type { SchedulerIdentity } from "../../protocol/messages/monitoring/cluster_info.ts";
import type { ExtensionRequest } from "../state/model/extension_requests.ts";

/** Minimum milliseconds between two samples. */
const PAUSE_MS = 1000;
/**
 * Maximum fraction of the scheduler's time that is spent on samples, and again on tables. In a very large
 * cluster, they are collected less often to stay within it.
 */
const SHARE_MAX = 0.02;
/**
 * Maximum average bytes per second of table updates sent to each viewer. With 1,000 workers the tables have
 * about 90 kB, so they are sent every four seconds. The charts still update every second.
 */
const PRESENT_BYTES_PER_SECOND = 25_000;
/** Maximum age and total length of the samples that are kept for pages that open later. */
const KEPT_MS = 300_000;
const KEPT_CHARACTERS = 4_000_000;

/** What snapshots need from the scheduler. */
export interface SnapshotSource {
  /** Source of time and timers. */
  readonly clock: Clock;
  /** Aborted when the scheduler starts to close. */
  readonly closing: AbortSignal;
  /** Describes the scheduler and at most `nWorkers` workers; -1 for all. */
  identity(nWorkers: number): Pick<SchedulerIdentity, "id" | "address" | "started">;
  /** Sends a request to an extension of the state machine. */
  request(request: ExtensionRequest, signal: AbortSignal): Promise<unknown>;
}

/** A server-sent event, and the number of the sample that it belongs to. */
interface NumberedEvent {
  readonly number: number;
  readonly event: string;
}

/** The latest snapshots, encoded as server-sent events. */
export class DashboardSnapshots {
  readonly #source: SnapshotSource;
  /** Identifies this run of the scheduler. With a journal, the id alone survives a restart. */
  readonly #run: string;
  /** The kept samples, oldest first, each with its time on the monotonic clock. */
  readonly #moments: (NumberedEvent & { readonly takenAt: number })[] = [];
  /** Total length of the events in `#moments`. */
  #characters = 0;
  /** Number of the latest sample. */
  #count = 0;
  /** Resolves when the next sample has been taken. */
  #sampled = Promise.withResolvers<void>();
  /** The latest tables of workers and tasks. */
  #present: { readonly number: number; readonly event: Promise<string> } | undefined;
  /** Earliest time at which the tables are collected again. */
  #nextPresent = -Infinity;

  /** Starts taking samples, until the scheduler closes. */
  constructor(source: SnapshotSource) {
    this.#source = source;
    const { id, started } = source.identity(0);
    this.#run = `${id}@${started}`;
    this.#sampleUntilClosed().catch((error) => {
      if (!source.closing.aborted) throw error;
    });
  }

  /**
   * Waits until there are events after `position`, and returns them. A position that this scheduler did not
   * give out, such as the empty string, stands for the beginning.
   */
  async after(position: string, signal: AbortSignal): Promise<Updates> {
    const [run, number] = position.split("/");
    const last = run === this.#run && Number(number) <= this.#count ? Number(number) : 0;
    if (last === this.#count) await orAborted(this.#sampled.promise, signal);
    const count = this.#count;
    const events = this.#moments.filter(({ number }) => number > last).map(({ event }) => event);
    if (last === 0) {
      const { id, address, started } = this.#source.identity(0);
      events.unshift(encodeEvent("scheduler", { id, address, started }));
    }
    const isDue = this.#present?.number !== count && this.#source.clock.now() >= this.#nextPresent;
    if (isDue) this.#present = { number: count, event: this.#collectTables() };
    if (this.#present !== undefined && this.#present.number > last) events.push(await this.#present.event);
    return { events: events.join(""), position: `${this.#run}/${count}` };
  }

  /** Takes a snapshot now, and returns all events: the state that a page keeps when its program ends. */
  async latest(signal: AbortSignal): Promise<Updates> {
    await this.#sample();
    this.#nextPresent = -Infinity;
    return await this.after("", signal);
  }

  async #collectTables(): Promise<string> {
    const { clock, closing } = this.#source;
    const begin = clock.now();
    const event = encodeEvent("present", await this.#source.request({ op: "cluster_summary" }, closing));
    const sendingMs = 1000 * event.length / PRESENT_BYTES_PER_SECOND;
    this.#nextPresent = begin + Math.max(sendingMs, (clock.now() - begin) / SHARE_MAX);
    return event;
  }

  async #sampleUntilClosed(): Promise<void> {
    const { clock, closing } = this.#source;
    while (!closing.aborted) await clock.sleep(Math.max(PAUSE_MS, await this.#sample() / SHARE_MAX), closing);
  }

  /** Takes a sample, and returns the milliseconds that it cost. */
  async #sample(): Promise<number> {
    const { clock, closing } = this.#source;
    const takenAt = clock.now();
    // The state machine answers during the call. Time after it may be spent on other work.
    const answer = this.#source.request({ op: "picture" }, closing);
    const costMs = clock.now() - takenAt;
    this.#keep(await answer, takenAt);
    this.#sampled.resolve();
    this.#sampled = Promise.withResolvers();
    return costMs;
  }

  #keep(moment: unknown, takenAt: number): void {
    const number = ++this.#count;
    const event = encodeEvent("moment", moment, `${this.#run}/${number}`);
    this.#moments.push({ number, event, takenAt });
    this.#characters += event.length;
    for (let [oldest] = this.#moments; oldest !== undefined; [oldest] = this.#moments) {
      if (this.#characters <= KEPT_CHARACTERS && oldest.takenAt >= takenAt - KEPT_MS) break;
      this.#characters -= oldest.event.length;
      this.#moments.shift();
    }
  }
}

/** Encodes a server-sent event. A page that reconnects sends the last `id` that it received. */
function encodeEvent(name: string, data: unknown, id?: string): string {
  return `event: ${name}\ndata: ${JSON.stringify(data)}\n${id === undefined ? "" : `id: ${id}\n`}\n`;
}
