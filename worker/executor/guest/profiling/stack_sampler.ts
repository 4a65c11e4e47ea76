/** Samples this thread all the time, for `client.profile()` with the setting `profile.low-level`. */

import { setInterval } from "node:timers";
import { PACKAGE } from "../../../../runtime/modules/package_files.ts";
import { sentFunctionOf } from "../../../../protocol/messages/functions/task_frames.ts";
import type { Profile } from "../../../../protocol/messages/monitoring/profile.ts";
import type { CpuProfileNode } from "../../../../protocol/messages/monitoring/sampled_calls.ts";
import type { Sampling } from "../../executor.ts";
import { isScript } from "./call_tree.ts";
import { CpuProfiler } from "./cpu_profiler.ts";

/** URL of this package, whose own frames are left out of profiles. */
const OWN = PACKAGE.href;

/** Starts sampling this thread's stack. `report` gets a call tree after each cycle in which tasks ran. */
export function sampleStacks({ interval, cycle }: Sampling, report: (stacks: Profile) => void): void {
  const profiler = new CpuProfiler(interval * 1000);
  const timer = setInterval(() => {
    const stacks = stacksIn(profiler.take()?.nodes ?? []);
    if (stacks.count > 0) report(stacks);
  }, cycle);
  timer.unref();
}

/** Converts V8's profile to a call tree of the tasks, in the format of `distributed/profile.py`. */
export function stacksIn(nodes: readonly CpuProfileNode[]): Profile {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const root = treeOf("root", "", 0);
  const visit = (node: CpuProfileNode, parent: Tree, isTask: boolean): void => {
    const { functionName, url, lineNumber } = node.callFrame;
    const isHere = isTask || (isScript(url) && !url.startsWith(OWN));
    const name = functionName || (isTask ? undefined : sentFunctionOf(url)?.name) || "lambda";
    const tree = isHere ? childOf(parent, name, url, lineNumber + 1) : parent;
    if (isHere) tree.count += node.hitCount ?? 0;
    const before = tree.count;
    for (const id of node.children ?? []) {
      const child = byId.get(id);
      if (child !== undefined) visit(child, tree, isHere);
    }
    if (isHere) parent.count += tree.count - before + (node.hitCount ?? 0);
  };
  const [first] = nodes;
  if (first !== undefined) visit(first, root, false);
  return root;
}

/** A {@linkcode Profile} under construction. */
interface Tree extends Profile {
  count: number;
  readonly children: Record<string, Tree>;
}

function treeOf(name: string, filename: string, line: number): Tree {
  const identifier = name === "root" ? name : `${name};${filename};${line}`;
  const description = { filename, name: name === "root" ? "" : name, line_number: line, line: "" };
  return { count: 0, identifier, description, children: Object.create(null) };
}

function childOf(parent: Tree, name: string, url: string, line: number): Tree {
  const child = treeOf(name, url, line);
  return parent.children[child.identifier] ??= child;
}
