/** A sampling profiler for the tasks in this thread. It uses V8's inspector, which needs `--allow-sys`. */

import { Session } from "node:inspector";
import { setInterval } from "node:timers";
import { PACKAGE } from "../../../runtime/modules/package_files.ts";
import type { Profile } from "../../../protocol/messages/monitoring/profile.ts";
import type { Sampling } from "../executor.ts";

/** A node of V8's CPU profile. */
interface ProfileNode {
  readonly id: number;
  readonly callFrame: { readonly functionName: string; readonly url: string; readonly lineNumber: number };
  readonly hitCount?: number;
  readonly children?: readonly number[];
}

/** URL of this package, whose own frames are left out of profiles. */
const OWN = PACKAGE.href;

/** Starts sampling this thread's stack. `report` gets a call tree after each cycle in which tasks ran. */
export function sampleStacks({ interval, cycle }: Sampling, report: (stacks: Profile) => void): void {
  const session = new Session();
  session.connect();
  session.post("Profiler.enable");
  session.post("Profiler.setSamplingInterval", { interval: Math.round(interval * 1000) });
  session.post("Profiler.start");
  const timer = setInterval(() => {
    session.post("Profiler.stop", (error, answer) => {
      session.post("Profiler.start");
      if (error !== null) return;
      const stacks = stacksIn((answer as { profile: { nodes: readonly ProfileNode[] } }).profile.nodes);
      if (stacks.count > 0) report(stacks);
    });
  }, cycle);
  timer.unref();
}

/** Converts V8's profile to a call tree of the tasks, in the format of `distributed/profile.py`. */
export function stacksIn(nodes: readonly ProfileNode[]): Profile {
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const root = treeOf("root", "", 0);
  const visit = (node: ProfileNode, parent: Tree, isTask: boolean): void => {
    const { functionName, url, lineNumber } = node.callFrame;
    const isHere = isTask || isOfTask(url);
    const name = functionName || (isTask ? undefined : taskNameIn(url)) || "lambda";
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

/** Whether a script URL belongs to a task's function or to a module that tasks use. */
function isOfTask(url: string): boolean {
  return url !== "" && !/^(?:node|ext|checkin|native):/.test(url) && !url.startsWith(OWN);
}

/** Returns the function name in a `task:` URL. V8 has no name for an arrow function evaluated from source. */
function taskNameIn(url: string): string | undefined {
  const name = /^task:([^/]*)\//.exec(url)?.[1];
  return name === undefined ? undefined : decodeURIComponent(name);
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
