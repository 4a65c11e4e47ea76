/** The transition log of a state machine: a ring buffer from which the story of a task is read. */

import { assert } from "../../internal/assert.ts";

/** One event in the story of a task. */
export interface StoryEntry<StateName extends string> {
  /** Key of the task. */
  readonly key: string;
  /** {@linkcode TRANSITION}, or the name of another logged event. */
  readonly event: string;
  /** State of the task before the event. */
  readonly start: StateName;
  /**
   * The requested state. With `start`, it selects a row of the transition table. For other events it is the
   * name of `NO_STATE`.
   */
  readonly recommended: StateName;
  /** State of the task after the event, which may differ from the requested state. */
  readonly finish: StateName;
  /** Id of the stimulus that caused the event. */
  readonly stimulusId: string;
  /** Time of the event, in the unit of the state machine's `now`. */
  readonly time: number;
}

/** A story entry with the recommendations that it made. */
export interface EntryWithRecommendations<StateName extends string> extends StoryEntry<StateName> {
  /** The recommendations that were applied: the target state by task key. */
  readonly recommendations: Readonly<Record<string, StateName>>;
}

/**
 * A logged transition that recommended further transitions, not all of which have been found in the log yet.
 */
interface Recommender<StateName extends string> {
  /** Index of the transition's first recommendation in the stack of recommendations. */
  readonly begin: number;
  /** Stack index just past the last recommendation that has not been found in the log yet. */
  end: number;
  /** The matched recommendations; undefined if this entry is not part of the result. */
  readonly found: Record<string, StateName> | undefined;
}

/** The value of `StoryEntry.event` for a state transition. */
export const TRANSITION = "transition";

/**
 * Offsets of an entry's numeric fields: the three states (one byte each), the index of its cause, and the
 * depth of the recommendation stack before and after the transition.
 */
const STATES = 0, CAUSE = 1, BEFORE = 2, AFTER = 3, FIELDS = 4;

/** A ring buffer of story entries. Once it is full, adding an entry allocates nothing. */
export class Story<StateName extends string> {
  readonly #names: readonly StateName[];
  readonly #length: number;
  readonly #keys: string[] = [];
  /** {@linkcode FIELDS} numbers for each entry. */
  readonly #numbers: Uint32Array;
  /** A ring buffer of causes (event, stimulus id and time). Consecutive entries usually share a cause. */
  readonly #events: string[] = [TRANSITION];
  readonly #stimuli: string[] = [""];
  readonly #times: Float64Array;
  /** Index of the latest cause. */
  #cause = 0;
  #count = 0;
  /** Index of the next entry. */
  #next = 0;
  /** Entries since the last `takeNewEntries`; undefined until its first call. */
  #news: StoryEntry<StateName>[] | undefined;

  /**
   * Makes an empty story.
   *
   * @param names Names of the machine's states, by number.
   * @param length Number of entries that are kept; Dask's `distributed.admin.low-level-log-length`.
   */
  constructor(names: readonly StateName[], length: number) {
    assert(length >= 1, () => `The length of a transition log must be at least 1, got ${length}`);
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
    numbers[FIELDS * index + CAUSE] = this.#storeCause(event, stimulusId, time);
    numbers[FIELDS * index + BEFORE] = before;
    numbers[FIELDS * index + AFTER] = after;
    if (this.#news !== undefined) this.#news.push(this.#at(index));
  }

  /**
   * Stores a cause and returns its index. There is room for as many causes as entries, so a cause that an
   * entry still refers to is never overwritten.
   */
  #storeCause(event: string, stimulusId: string, time: number): number { // hot: per transition
    let at = this.#cause;
    if (this.#times[at] === time && this.#stimuli[at] === stimulusId && this.#events[at] === event) return at;
    at = this.#cause = (at + 1) % this.#length;
    this.#events[at] = event;
    this.#stimuli[at] = stimulusId;
    this.#times[at] = time;
    return at;
  }

  /** Returns all entries added since the last call. The first call returns none, and starts collecting. */
  takeNewEntries(): readonly StoryEntry<StateName>[] {
    const news = this.#news ?? [];
    if (this.#news === undefined || news.length > 0) this.#news = [];
    return news;
  }

  /** Returns the entries for a task key or stimulus id (default: all entries), oldest first. */
  of(keyOrStimulus?: string): StoryEntry<StateName>[] {
    return this.since(0, keyOrStimulus);
  }

  /**
   * Returns the entries for several task keys or stimulus ids (default: all), each with its recommendations.
   *
   * An entry's recommendations occupy the stack between its `before` and `after` depths. They are applied
   * from the top down, and each pushes its own above itself. So one pass can match each transition to the
   * entry that recommended it.
   */
  withRecommendations(keysOrStimuli?: ReadonlySet<string>): EntryWithRecommendations<StateName>[] {
    const all: EntryWithRecommendations<StateName>[] = [];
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
      const isMatch = keysOrStimuli === undefined || keysOrStimuli.has(key) || keysOrStimuli.has(stimulus);
      const found: Record<string, StateName> | undefined = isMatch ? Object.create(null) : undefined;
      if (found !== undefined) all.push({ ...this.#at(index), recommendations: found });
      if (after > before) open.push({ begin: before, end: after, found });
    }
    return all;
  }

  /** Like {@linkcode Story.of}, starting at the entry with sequence number `first`. */
  since(first: number, keyOrStimulus?: string): StoryEntry<StateName>[] {
    const found: StoryEntry<StateName>[] = [];
    for (let i = Math.max(first, this.#count - this.#length); i < this.#count; i++) {
      const index = i % this.#length;
      const isMatch = keyOrStimulus === undefined || this.#keys[index] === keyOrStimulus ||
        this.#stimuli[this.#numberAt(index, CAUSE)] === keyOrStimulus;
      if (isMatch) found.push(this.#at(index));
    }
    return found;
  }

  /** Formats the story of a task, one entry per line. */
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
    assert(name !== undefined, () => `A story entry has the unknown state code ${code}`);
    return name;
  }
}

/**
 * A transition that the state machine does not allow: a bug in this package. Do not catch this error in order
 * to continue.
 */
export class InvalidTransition extends Error {
  /** Class name. */
  override readonly name = "InvalidTransition";
  /** Key of the task. */
  readonly key: string;

  /** `story` is the task's story as formatted by `Story.text`, and becomes part of the message. */
  constructor(key: string, start: string, finish: string, reason: string, story: string) {
    super(`Cannot move task "${key}" from "${start}" to "${finish}": ${reason}. Story:\n${story}`);
    this.key = key;
  }
}
