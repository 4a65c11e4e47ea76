/**
 * Notes the time whenever a task is handed on in this process. Loaded with `--preload`, it wraps a few
 * methods, so the package needs no code for it. `SIGUSR2` prints the marks as a line of JSON.
 *
 * @module
 */

import { writeFileSync } from "node:fs";
import { ClientState } from "../../client/state/client_state.ts";
import { FrameReader } from "../../protocol/framing/frames.ts";
import { SchedulerState } from "../../scheduler/state/scheduler_state.ts";
import { NodeStream } from "../../comm/transport/tls/node_stream.ts";
import { Line } from "../../worker/executor/channel/line.ts";
import { WorkerState } from "../../worker/state/worker_state.ts";
import type { Mark, MarkName } from "./steps.ts";

const names: MarkName[] = [];
const times: number[] = [];

/** Notes that something happens; `at` is in milliseconds since 1970. */
export function mark(name: MarkName, at = performance.timeOrigin + performance.now()): void {
  names.push(name);
  times.push(at);
}

/** Calls `before` and `after` around each call of a method. */
function wrap<K extends string, Owner extends Record<K, (...args: never[]) => unknown>>(
  owner: Owner,
  name: K,
  before: (...args: Parameters<Owner[K]>) => void,
  after?: () => void,
): void {
  const method = owner[name];
  Reflect.set(owner, name, function (this: Owner, ...args: Parameters<Owner[K]>): unknown {
    before(...args);
    const result = method.apply(this, args);
    after?.();
    return result;
  });
}

wrap(NodeStream.prototype, "write", () => mark("write"));
wrap(FrameReader.prototype, "push", () => mark("read"));
wrap(Line.prototype, "post", () => mark("post"));
wrap(ClientState.prototype, "handle", () => mark("handle"));
wrap(SchedulerState.prototype, "handle", () => mark("handle"), () => mark("handled"));
wrap(WorkerState.prototype, "handle", ([first]) => {
  if (first?.op === "execute-success") { // the thread has noted these
    mark("start", 1000 * first.start);
    mark("stop", 1000 * first.stop);
  }
  mark("handle");
});

Deno.addSignalListener("SIGUSR2", () => {
  const marks = names.map((name, i): Mark => [name, times[i] ?? NaN]);
  writeFileSync(1, `${JSON.stringify(marks)}\n`);
});
