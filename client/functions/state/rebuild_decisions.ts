/** Applies the rule for state (`state_rule.ts`) once to each declaration, and explains a refusal. */

import { isCall } from "../../../analysis/functions/ast_helpers.ts";
import { COMMAND_LINE } from "../common/function_refusals.ts";
import { placeOfOffset } from "../program/call_sites.ts";
import { isExternal, type Site } from "../program/module_outline.ts";
import { changeOf, hasChanged } from "../program/program_files.ts";
import { judge, type Obstacle, type Recipe, type Root } from "./state_rule.ts";

/** Why something is not rebuilt, and what to do. */
export interface Hindrance {
  readonly why: string;
  readonly whatToDo: string;
  /** The variable that is in the way, if one is. */
  readonly variable?: string;
  readonly reason?: Obstacle["reason"];
}

/** The outcome for one function or variable: a recipe, or a hindrance. */
export interface Rebuilding {
  readonly recipe?: Recipe;
  readonly hindrance?: Hindrance;
  /** Whether a module computes it from the environment. It may then be a secret, and is never copied. */
  readonly isFromEnvironment: boolean;
}

/** The outcomes by root, and by the function that uses it. */
const outcomes = new Map<unknown, Map<unknown, Rebuilding>>();

/**
 * Decides whether workers can rebuild something. The answer holds for the whole run of the program.
 *
 * @param user The function that is sent, if that is not the root.
 */
export function rebuildingOf(root: Root, user?: Site): Rebuilding {
  const id = isExternal(root) ? [root.url, ...root.path].join(" ") : "name" in root ? root : root.node;
  const byUser = outcomes.get(id) ?? new Map<unknown, Rebuilding>();
  if (!byUser.has(user?.node)) outcomes.set(id, byUser.set(user?.node, decide(root, user)));
  return byUser.get(user?.node) as Rebuilding;
}

function decide(root: Root, user: Site | undefined): Rebuilding {
  const { recipe, obstacle, isFromEnvironment } = judge(root, user);
  if (recipe === undefined) return { hindrance: explain(obstacle as Obstacle), isFromEnvironment };
  // Workers get the files as they are now, but must run what this program has loaded.
  const changed = filesOf(recipe).find(hasChanged);
  if (changed === undefined) return { recipe, isFromEnvironment };
  return { hindrance: { why: changeOf(changed), whatToDo: "run the program again" }, isFromEnvironment };
}

/** Returns the URLs of the files that workers load for a recipe. */
export function filesOf({ reach, wholeFiles }: Recipe): string[] {
  return [...new Set([...reach.files.keys(), ...wholeFiles])].map(({ url }) => url);
}

const PER_THREAD = "or name the module with remoteModule if each thread should have its own";

function explain({ reason, name, site, input, isChange }: Obstacle): Hindrance {
  const at = site === undefined ? "" : `${quote(site)} at ${placeOfOffset(site.file, site.node.start)}`;
  const says = (why: string, whatToDo: string) => ({ why, whatToDo, variable: name, reason });
  const needs = `it needs "${name}"`;
  switch (reason) {
    case "local":
      return says(
        `${needs}, which differs from call to call (${at})`,
        "create what uses it inside the function",
      );
    case "unparsed":
      return says(
        `${needs}, whose state can't be checked because of its JSX or decorators`,
        "name its module with remoteModule",
      );
    case "too large":
      return says(
        "the program is too large to check its state",
        "name the function's module with remoteModule",
      );
    case "effect":
      return says(
        `${needs}, whose creation each thread would repeat with its effect (${at})`,
        "create it in a function at its first use, as in `db ??= open()`",
      );
    case "varying":
      return says(
        `${needs}, which would be another value in each thread (${at})`,
        "pass the data as an argument, and create the rest from it inside the function",
      );
    case "command line":
      return says(COMMAND_LINE.why, COMMAND_LINE.whatToDo);
    case "unknown call":
      return says(
        `${needs}, and workers don't repeat the program's call ${at}, which may be a setting or an effect`,
        "if tasks must see what it changes in memory, move it into the function; if it only acts on the outside, such as on a file or a server, " +
          (isChange
            ? "run it as a task: `await client.submit(async () => { await …; }).result()`"
            : "keep its result in a variable: `const _done = …`"),
      );
    case "program changes":
      return says(
        `${needs}, which the program changes (${at})${input ? `, using its own "${input}"` : ""}`,
        "move that change into the function, and pass the data that it uses as arguments",
      );
    case "task changes":
      return says(
        `${needs}, which tasks change (${at}), and each thread would change its own`,
        "pass the state as an argument and return the new one, or keep it in an actor's object; a cache must store only what follows from its key",
      );
    case "cache is read":
      return says(
        `${needs}, a cache that each thread fills for itself, so that ${at} would see other entries`,
        `only look entries up where they are filled, ${PER_THREAD}`,
      );
    case "draws":
      return says(
        `${needs}, which seems to be a generator (${at}), and each thread would repeat its numbers`,
        "create it inside the function, from a seed that is an argument",
      );
    case "compared":
      return says(
        `${needs}, which is compared by identity (${at}), and a task's arguments are copies`,
        "compare a name or a number instead",
      );
  }
}

/** Maximum number of characters of source that an error shows. */
const QUOTED_MAX = 60;

/** Quotes the source of a site, without the values that it assigns or passes, which may be secret. */
function quote({ file, node }: Site): string {
  const text = isCall(node)
    ? `${file.textOf(node.callee)}(${node.arguments.length > 0 ? "…" : ""})`
    : node.type === "AssignmentExpression"
    ? `${file.textOf(node.left)} ${node.operator} …`
    : file.textOf(node);
  const line = text.replace(/\s+/g, " ");
  return `\`${line.length > QUOTED_MAX ? `${line.slice(0, QUOTED_MAX)}…` : line}\``;
}
