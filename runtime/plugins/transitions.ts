/** Forwards task transitions to plugins. */

import type { StoryEntry } from "../machine/story.ts";

/** A state machine that reports task transitions. */
export interface TransitionSource {
  /** Calls `onTransition`, which must not throw, with each transition from now on. */
  watchTransitions(onTransition: (entry: StoryEntry<string>) => void): void;
}

/** The plugins of a scheduler or worker. */
interface Plugins {
  has(hook: "transition"): boolean;
  call(hook: "transition", ...args: unknown[]): void;
}

/** Forwards the transitions of `source` to `plugins`, if any plugin has a `transition` hook. */
export function passTransitions(source: TransitionSource, plugins: Plugins): void {
  if (!plugins.has("transition")) return; // avoid the cost per task
  source.watchTransitions(({ key, start, finish, stimulusId }) => {
    plugins.call("transition", key, start, finish, { stimulusId });
  });
}
