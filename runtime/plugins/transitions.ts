/**
 * Has plugins told of the steps of tasks.
 *
 * @module
 */

import type { StoryEntry } from "../../internal/machine/story.ts";

/** Tells of the steps of tasks. */
export interface TransitionSource {
  /** Calls `onTransition`, which must not throw, with each transition from now on. */
  watchTransitions(onTransition: (entry: StoryEntry<string>) => void): void;
}

/** Plugins of a role that has tasks. */
interface Plugins {
  has(hook: "transition"): boolean;
  call(hook: "transition", ...args: unknown[]): void;
}

/** Has `plugins` told of transitions, if one of them wants to know. */
export function passTransitions(source: TransitionSource, plugins: Plugins): void {
  if (!plugins.has("transition")) return; // it costs something per task
  source.watchTransitions(({ key, start, finish, stimulusId }) => {
    plugins.call("transition", key, start, finish, { stimulusId });
  });
}
