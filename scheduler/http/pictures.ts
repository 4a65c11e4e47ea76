/**
 * Pictures of the cluster for the dashboard's pages. There is one a second, as long as somebody looks.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import type { Picture } from "../extensions/dashboard/dashboard.ts";
import type { ExtensionRequest } from "../state/model/requests.ts";

/** Milliseconds between two pictures, at least. */
const PAUSE_MS = 1000;
/** Share of the scheduler's time that pictures may take: with very many workers they come less often. */
const SHARE_MAX = 0.02;
/**
 * Bytes a second, on average, for each reader's table of workers. With a thousand workers it has some 90 kB,
 * and comes every four seconds; charts go on each second.
 */
const PRESENT_BYTES_PER_SECOND = 25_000;
/** Moments that are kept, for pages that are opened later, by age in seconds and by bytes. */
const KEPT_SECONDS = 120;
const KEPT_BYTES = 2_000_000;

/** What pictures are taken of. */
export interface PictureSource {
  /** Time. */
  readonly clock: Clock;
  /** Id of the scheduler. */
  readonly id: string;
  /** Has an extension answer a request. */
  request(request: ExtensionRequest, signal: AbortSignal): Promise<unknown>;
}

/** A moment as it is sent. */
interface KeptMoment {
  readonly number: number;
  readonly time: number;
  readonly event: Uint8Array;
}

/** The latest pictures, as events of a stream. */
export class Pictures {
  readonly #source: PictureSource;
  readonly #encoder = new TextEncoder();
  #moments: KeptMoment[] = [];
  /** How things were at the moment `number`. */
  #present: Omit<KeptMoment, "time"> = { number: 0, event: new Uint8Array() };
  /** When the next one is due. */
  #nextPresent = -Infinity;
  #count = 0;
  /** When the next picture may be taken. */
  #next = -Infinity;
  #taking: Promise<void> | undefined;

  /** Takes none until somebody looks. */
  constructor(source: PictureSource) {
    this.#source = source;
  }

  /** Returns the events after the moment `last`, and the number of the latest moment. */
  async since(last: number): Promise<{ readonly last: number; readonly events: readonly Uint8Array[] }> {
    if (this.#source.clock.now() >= this.#next) {
      this.#taking ??= this.#take().finally(() => this.#taking = undefined);
    }
    await this.#taking;
    const events = [...this.#moments, this.#present].filter(({ number }) => number > last);
    return { last: this.#count, events: events.map(({ event }) => event) };
  }

  /** Waits until there can be another picture. */
  pause(signal: AbortSignal): Promise<void> {
    const { clock } = this.#source;
    return clock.sleep(Math.max(this.#next - clock.now(), 1), signal);
  }

  /** Returns an event of a stream (`text/event-stream`). A page that comes back names the last `id`. */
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
