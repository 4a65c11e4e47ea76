/**
 * The latest transitions of a state machine, to tell what happened to a task.
 *
 * @module
 */

import { assert } from "../assert.ts";

/** One thing that happened to a task. */
export interface StoryEntry<StateName extends string> {
  /** The task. */
  readonly key: string;
  /** {@linkcode TRANSITION}, or what else was noted. */
  readonly event: string;
  /** State before. */
  readonly start: StateName;
  /**
   * State that was asked for: with `start` a row of the machine's table. For a note it is the name of no
   * state.
   */
  readonly recommended: StateName;
  /** State after, which need not be the one that was asked for. */
  readonly finish: StateName;
  /** What caused it. */
  readonly stimulusId: string;
  /** When, in the unit of the machine's `now`. */
  readonly time: number;
}

/** An entry with what followed from it. */
export interface ToldEntry<StateName extends string> extends StoryEntry<StateName> {
  /** Transitions that it recommended and that were made: the state that each task was to go to. */
  readonly recommendations: Readonly<Record<string, StateName>>;
}

/** An entry that recommended others, which are being looked for. */
interface Recommender<StateName extends string> {
  /** Where on the stack of recommendations its own begin. */
  readonly begin: number;
  /** Where those end that were not found yet. */
  end: number;
  /** Those that were found; undefined if nobody wants to know. */
  readonly found: Record<string, StateName> | undefined;
}

/** The event of entries that are transitions. */
export const TRANSITION = "transition";

/**
 * The numbers of an entry: start, recommended and finish, of a byte each; the place of its cause; the depth
 * of the stack of recommendations before the transition, and after it.
 */
const STATES = 0, CAUSE = 1, BEFORE = 2, AFTER = 3, FIELDS = 4;

/** A ring of entries: adding one allocates nothing once it is full. */
export class Story<StateName extends string> {
  readonly #names: readonly StateName[];
  readonly #length: number;
  readonly #keys: string[] = [];
  /** {@linkcode FIELDS} numbers for each entry. */
  readonly #numbers: Uint32Array;
  /** A ring of causes: event, stimulus and time. Entries in a row mostly share one. */
  readonly #events: string[] = [TRANSITION];
  readonly #stimuli: string[] = [""];
  readonly #times: Float64Array;
  /** Place of the last cause. */
  #cause = 0;
  #count = 0;
  /** Place of the next entry. */
  #next = 0;
  /** Entries that nobody has taken yet; undefined if nobody wants them. */
  #news: StoryEntry<StateName>[] | undefined;

  /**
   * Makes an empty story.
   *
   * @param names Names of the machine's states, by number.
   * @param length Number of entries that are kept; Dask's `distributed.admin.low-level-log-length`.
   */
  constructor(names: readonly StateName[], length: number) {
    assert(length >= 1, () => `A story needs room for one entry, got ${length}`);
    this.#names = names;
    this.#length = length;
    this.#numbers = new Uint32Array(FIELDS * length);
    this.#times = new Float64Array(length);
  }

  /** Number of entries ever added. */
  get count(): number {
    return this.#count;
  }

  /**
   * Adds an entry, and drops the oldest one if there is no room. `before` and `after` are the depths of the
   * stack of recommendations around the transition.
   */
  add( // hot: per transition
    key: string,
    start: number,
    recommended: number,
    finish: number,
    stimulusId: string,
    time: number,
    event: string = TRANSITION,
    before = 0,
    after = 0,
  ): void {
    const index = this.#next;
    this.#next = index + 1 === this.#length ? 0 : index + 1;
    this.#count++;
    this.#keys[index] = key;
    const numbers = this.#numbers;
    numbers[FIELDS * index + STATES] = start | recommended << 8 | finish << 16;
    numbers[FIELDS * index + CAUSE] = this.#placeCause(event, stimulusId, time);
    numbers[FIELDS * index + BEFORE] = before;
    numbers[FIELDS * index + AFTER] = after;
    if (this.#news !== undefined) this.#news.push(this.#at(index));
  }

  /** Returns the place of a cause. The ring has one for each entry, so none is replaced too early. */
  #placeCause(event: string, stimulusId: string, time: number): number { // hot: per transition
    let at = this.#cause;
    if (this.#times[at] === time && this.#stimuli[at] === stimulusId && this.#events[at] === event) return at;
    at = this.#cause = (at + 1) % this.#length;
    this.#events[at] = event;
    this.#stimuli[at] = stimulusId;
    this.#times[at] = time;
    return at;
  }

  /**
   * Returns the entries since the last call, all of them. The first call returns none: entries are collected
   * from then on.
   */
  takeNews(): readonly StoryEntry<StateName>[] {
    const news = this.#news ?? [];
    if (this.#news === undefined || news.length > 0) this.#news = [];
    return news;
  }

  /** The entries of a task, or by a stimulus, or with no argument all; oldest first. */
  of(keyOrStimulus?: string): StoryEntry<StateName>[] {
    return this.since(0, keyOrStimulus);
  }

  /**
   * The entries of several tasks or stimuli, each entry once; without them all.
   *
   * What an entry recommended lies on the stack from its first depth to its second. It is made from the last
   * one on, and what follows from each lies above it. So one pass tells who recommended what.
   */
  told(keysOrStimuli?: ReadonlySet<string>): ToldEntry<StateName>[] {
    const all: ToldEntry<StateName>[] = [];
    let open: Recommender<StateName>[] = [];
    let lastStimulus = "";
    for (let i = Math.max(this.#count - this.#length, 0); i < this.#count; i++) {
      const index = i % this.#length;
      const [key = "", stimulus = ""] = [this.#keys[index], this.#stimuli[this.#numberAt(index, CAUSE)]];
      const [before, after] = [this.#numberAt(index, BEFORE), this.#numberAt(index, AFTER)];
      if (stimulus !== lastStimulus) open = [];
      lastStimulus = stimulus;
      while ((open.at(-1)?.begin ?? 0) > before) open.pop();
      const last = open.at(-1);
      if (last !== undefined && before < last.end) {
        if (last.found !== undefined) last.found[key] = this.#nameAt(index, 8);
        last.end = before;
      }
      const isMeant = keysOrStimuli === undefined || keysOrStimuli.has(key) || keysOrStimuli.has(stimulus);
      const found: Record<string, StateName> | undefined = isMeant ? Object.create(null) : undefined;
      if (found !== undefined) all.push({ ...this.#at(index), recommendations: found });
      if (after > before) open.push({ begin: before, end: after, found });
    }
    return all;
  }

  /** As {@linkcode Story.of}, beginning at the entry with number `first`. */
  since(first: number, keyOrStimulus?: string): StoryEntry<StateName>[] {
    const found: StoryEntry<StateName>[] = [];
    for (let i = Math.max(first, this.#count - this.#length); i < this.#count; i++) {
      const index = i % this.#length;
      const isMeant = keyOrStimulus === undefined || this.#keys[index] === keyOrStimulus ||
        this.#stimuli[this.#numberAt(index, CAUSE)] === keyOrStimulus;
      if (isMeant) found.push(this.#at(index));
    }
    return found;
  }

  /** The entries of a task as text, one a line. */
  text(key: string): string {
    return this.of(key).map((entry) => {
      const { event, start, recommended, finish, stimulusId, time } = entry;
      const instead = recommended === finish || event !== TRANSITION ? "" : `, not ${recommended}`;
      return `  ${time} ${event}: ${start} → ${finish}${instead} (${stimulusId})`;
    }).join("\n");
  }

  #numberAt(index: number, field: number): number {
    return this.#numbers[FIELDS * index + field] ?? 0;
  }

  #at(index: number): StoryEntry<StateName> {
    const cause = this.#numberAt(index, CAUSE);
    return {
      key: this.#keys[index] ?? "",
      event: this.#events[cause] ?? TRANSITION,
      start: this.#nameAt(index, 0),
      recommended: this.#nameAt(index, 8),
      finish: this.#nameAt(index, 16),
      stimulusId: this.#stimuli[cause] ?? "",
      time: this.#times[cause] ?? 0,
    };
  }

  #nameAt(index: number, shift: number): StateName {
    const code = this.#numberAt(index, STATES) >> shift & 0xff;
    const name = this.#names[code];
    assert(name !== undefined, () => `A story tells of state ${code}, which has no name`);
    return name;
  }
}

/**
 * A transition that the state machine does not have: a bug of this package. It must not be caught to
 * continue.
 */
export class InvalidTransition extends Error {
  /** Class name. */
  override readonly name = "InvalidTransition";
  /** The task. */
  readonly key: string;

  /** Takes the story of the task along, as `Story.text` tells it. */
  constructor(key: string, start: string, finish: string, reason: string, story: string) {
    super(`Cannot move task "${key}" from "${start}" to "${finish}": ${reason}. Story:\n${story}`);
    this.key = key;
  }
}
