/** V8's sampling profiler for this thread. It uses the inspector, which needs `--allow-sys`. */

import { InspectorSession } from "../../../../internal/v8/inspector_session.ts";
import type { CpuProfile } from "../../../../protocol/messages/monitoring/sampled_calls.ts";

/** A running profiler. All of its methods are synchronous, so they work in the middle of a task's loop. */
export class CpuProfiler {
  readonly #session = new InspectorSession();
  /** The URLs of scripts by their ids. V8 leaves them out for evaluated functions that it has inlined. */
  readonly #urls = new Map<string | undefined, string>();

  /** Starts sampling every `microseconds`. */
  constructor(microseconds: number) {
    // V8 would count the samples in a loop that it has already optimized for the loop's caller. Changing the
    // mode of coverage discards all optimized code.
    this.#session.post("Profiler.enable");
    this.#session.post("Profiler.startPreciseCoverage");
    this.#session.post("Profiler.stopPreciseCoverage");
    this.#session.post("Profiler.setSamplingInterval", { interval: Math.round(microseconds) });
    this.#session.post("Profiler.start");
  }

  /** Returns the samples so far, and goes on with none. Returns undefined if V8 has failed. */
  take(): CpuProfile | undefined {
    const profile = this.#profile();
    this.#session.post("Profiler.start");
    return profile;
  }

  /** Like `take`, but stops for good. */
  stop(): CpuProfile | undefined {
    const profile = this.#profile();
    this.#session.close();
    return profile;
  }

  #profile(): CpuProfile | undefined {
    const { profile } = this.#session.post("Profiler.stop") as { profile?: CpuProfile } | undefined ?? {};
    if (profile === undefined) return undefined;
    for (const { callFrame: { scriptId, url, lineNumber } } of profile.nodes) {
      if (url !== "" && lineNumber >= 0) this.#urls.set(scriptId, url);
    }
    const nodes = profile.nodes.map(({ callFrame, ...node }) => (
      {
        ...node,
        callFrame: { ...callFrame, url: callFrame.url || (this.#urls.get(callFrame.scriptId) ?? "") },
      }
    ));
    return { ...profile, nodes };
  }
}
