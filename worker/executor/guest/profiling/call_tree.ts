/** Turns V8's CPU profile into a call tree whose positions are those that the user has written. */

import { isAbsolute } from "node:path";
import process from "node:process";
import { pathToFileURL } from "node:url";
import { type RawFrame, withRawStacks } from "../../../../internal/v8/raw_stacks.ts";
import { sentFunctionOf } from "../../../../protocol/messages/functions/task_frames.ts";
import {
  type CpuProfile,
  type CpuProfileNode,
  mergeSampled,
  type SampledCall,
  WHOLE_LINE,
} from "../../../../protocol/messages/monitoring/sampled_calls.ts";
import { PACKAGE } from "../../../../runtime/modules/package_files.ts";
import { originalColumn } from "../functions/stack_positions.ts";

/** Maximum number of calls of one thread. The time of further ones counts for their callers. */
const CALLS_MAX = 20_000;
/** Maximum number of characters of a name or a URL. */
const TEXT_MAX = 300;

/** The frames of the code that calls tasks are left out. Its own time is that of this call. */
const WORKER = { name: "(worker)", url: "", line: 0, column: 0 };
const CALLER_FOLDERS = ["worker/", "protocol/", "internal/", "runtime/"].map((folder) =>
  new URL(folder, PACKAGE).href
);
/** The modules through which a task's loop calls the sampler. */
const CHECKS = ["guards/cancellation_checks.ts", "task/active_tasks.ts"].map((path) =>
  new URL(`worker/executor/guest/${path}`, PACKAGE).href
);

/** Whether a URL is that of a script which is not a part of the runtime. */
export function isScript(url: string): boolean {
  return url !== "" && !/^(?:node|ext|checkin|native):/.test(url);
}

/** Returns the calls in which the thread has computed. */
export function callsIn({ nodes, samples, timeDeltas }: CpuProfile): readonly SampledCall[] {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const times = new Map<number, number>();
  samples.forEach((id, i) => times.set(id, (times.get(id) ?? 0) + Math.max(timeDeltas[i + 1] ?? 0, 0)));
  const calls: SampledCall[] = [];
  const lent = new Map<number, number>();
  const visit = (node: CpuProfileNode | undefined, caller: number): void => {
    if (node === undefined) return;
    const { functionName, url } = node.callFrame;
    if ((caller >= 0 && CHECKS.includes(url)) || functionName === "(idle)" || functionName === "(program)") {
      return;
    }
    const self = times.get(node.id) ?? 0;
    const isShown = caller >= 0 || functionName === "(garbage collector)" ||
      (isScript(url) && !CALLER_FOLDERS.some((folder) => url.startsWith(folder)));
    let own = caller;
    if (isShown && calls.length < CALLS_MAX) own = calls.push(callOf(node, self, caller, calls[caller])) - 1;
    else lent.set(caller, (lent.get(caller) ?? 0) + self);
    for (const id of node.children ?? []) visit(byId.get(id), own);
  };
  visit(nodes[0], -1);
  const all = calls.map((call, index) => ({ ...call, self: call.self + (lent.get(index) ?? 0) }));
  all.push({ ...WORKER, parent: -1, self: lent.get(-1) ?? 0, lines: [] });
  return mergeSampled([{ calls: all, notes: [] }]).calls;
}

function callOf(node: CpuProfileNode, self: number, parent: number, caller?: SampledCall): SampledCall {
  const { callFrame: { functionName, url, lineNumber, columnNumber = -1 }, positionTicks = [] } = node;
  const { hitCount = 0 } = node;
  // V8 has no name for an arrow function that is evaluated from source.
  const name = functionName || (caller?.url === url ? undefined : sentFunctionOf(url)?.name) || "(anonymous)";
  const lines = url === "" || hitCount === 0
    ? []
    : positionTicks.map(({ line, ticks }) =>
      [placeOf(url, line, WHOLE_LINE).line, self * ticks / hitCount] as const
    );
  const place = placeOf(url, lineNumber + 1, columnNumber + 1);
  return { ...place, url: place.url.slice(0, TEXT_MAX), name: name.slice(0, TEXT_MAX), parent, self, lines };
}

/** Undoes what compiling a module, and inserting stop checks, have done to a position. */
function placeOf(url: string, line: number, column: number): Pick<SampledCall, "url" | "line" | "column"> {
  if (line < 1 || column < 1) return { url, line: 0, column: 0 };
  if (!/^(?:file|https?):/.test(url)) return { url, line, column: originalColumn(url, line, column) };
  // Deno applies its source maps only to stacks. So make one, in a script that claims to be at this position.
  const at = { filename: url, lineOffset: line - 1, columnOffset: column - 1 };
  const stack = withRawStacks(
    () => process.getBuiltinModule("node:vm").runInThisContext("new Error().stack", at),
    1,
  );
  const [frame] = Array.isArray(stack) ? stack as readonly RawFrame[] : [];
  const file = frame?.getFileName() ?? url;
  return {
    url: isAbsolute(file) ? pathToFileURL(file).href : file.replace(/^(file:[^?]*)\?.*/s, "$1"), // without the module's version
    line: frame?.getLineNumber() ?? line,
    column: frame?.getColumnNumber() ?? column,
  };
}
