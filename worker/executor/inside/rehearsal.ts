/**
 * A task that a thread runs for nothing when it starts. V8 compiles code when it runs first, which makes a
 * first task take ten times as long as later ones. So that is done while the thread would only wait.
 *
 * @module
 */

import type { FunctionHash, Key } from "../../../messages/common.ts";
import { encodeMsgpack } from "../../../protocol/msgpack.ts";
import { serializeArguments } from "../../../protocol/values.ts";
import type { Builtins } from "./builtins.ts";
import { type PackedTasks, Packer } from "./packing.ts";
import { LinkPauses } from "./link_pauses.ts";
import type { ReusedOperands } from "./reused_operands.ts";
import { Slots } from "./slots.ts";
import { TaskLoop } from "./task_loop.ts";
import type { TaskRules } from "./task_rules.ts";

const HASH = "rehearsal" as FunctionHash;
const BODY = encodeMsgpack({ kind: "source", name: "rehearsal", source: "(x) => x" });

/** Runs a task in a loop of its own, whose reports nobody gets. */
export function rehearse(rules: TaskRules, builtins: Builtins, operands: ReusedOperands): void {
  const loop = new TaskLoop<ArrayBufferLike>({
    slots: new Slots(),
    rules,
    builtins,
    operands,
    pauses: new LinkPauses(),
    post: () => {},
    large: ({ buffer }) => buffer,
    onAwait: () => {},
  });
  const packer = new Packer(({ buffer }) => buffer);
  const args = serializeArguments([1]) as Uint8Array;
  const tasks: PackedTasks = {
    functions: [HASH],
    values: [],
    tasks: [[0, "rehearsal" as Key, 0, packer.frame(args), args.byteLength, [], []]],
    reused: [],
    textIds: [],
    bodies: [0, packer.frame(BODY), BODY.byteLength],
    forgotten: [],
  };
  loop.handle({ op: "run", text: JSON.stringify(tasks), bytes: packer.take() });
}
