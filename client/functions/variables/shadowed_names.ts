/**
 * Decides from the program's files whether a name such as `parseFloat`, or `DEBUG` in `typeof DEBUG`, means a
 * global or a variable of the enclosing scope. The function's own source can't show that.
 */

import type { Program } from "acorn";
import process from "node:process";
import { globalsUsedIn, type NameUse } from "../../../analysis/functions/free_variables.ts";
import { TASK_NAMES } from "../common/executor_global_names.ts";
import { outlineOf } from "../program/module_outline.ts";
import { type ProgramFile, programFiles } from "../program/program_files.ts";
import { type AnyFunction, textOf } from "../bodies/source_body.ts";

/**
 * Returns those of `uses` that refer to a declaration outside the function, in any place where the program
 * has this source. If the function is not found, as in a bundle or without read permission, there are none.
 *
 * @param uses Names that the function does not declare, with their offsets in `text`.
 */
export function findShadowed(text: string, uses: readonly NameUse[]): NameUse[] {
  const files = programFiles();
  return uses.filter((use) => files.some((file) => isShadowedIn(file, text, use)));
}

/** Whether the program's files have the source of a function. */
export function isInProgram(fn: AnyFunction): boolean {
  return programFiles().some((file) => file.offsetsOf(textOf(fn)).length > 0);
}

function isShadowedIn(file: ProgramFile, text: string, { name, start }: NameUse): boolean {
  if (!mayDeclare(file, name)) return false; // saves compiling and parsing most files
  return file.offsetsOf(text).some((at) => {
    const { syntax } = file;
    return syntax !== undefined && !globalsOf(syntax).has(at + start) && !importsTheGlobal(file, name);
  });
}

/** For each file: the names that stand where a declaration, a parameter or an import could have them. */
const candidates = new WeakMap<ProgramFile, ReadonlySet<string>>();
const AFTER_KEYWORD = /\b(?:as|class|const|enum|function|import|let|namespace|using|var)[\s*]+([\w$]+)/g;
const IN_LIST = /(?<![\w$]|[^.]\.)([\w$]+)(?=\s*(?:[,)}\]:]|\?\s*[,):]|=(?!=)|\/[*/]))/g;

function mayDeclare(file: ProgramFile, name: string): boolean {
  if (!/^[\w$]+$/.test(name)) return true;
  let names = candidates.get(file);
  if (names === undefined) {
    const matches = [AFTER_KEYWORD, IN_LIST].flatMap((pattern) => [...file.source.matchAll(pattern)]);
    candidates.set(file, names = new Set(matches.map(([, name = ""]) => name)));
  }
  return names.has(name);
}

const globals = new WeakMap<Program, ReadonlySet<number>>();

function globalsOf(program: Program): ReadonlySet<number> {
  if (!globals.has(program)) globals.set(program, globalsUsedIn(program));
  return globals.get(program) as ReadonlySet<number>;
}

/** Whether a file imports under `name` what a task has under that name anyway. */
function importsTheGlobal({ url }: ProgramFile, name: string): boolean {
  const [from, exported] = outlineOf(url)?.imports.get(name) ?? [];
  if (from === undefined) return false;
  if (TASK_NAMES.has(name)) return exported === name;
  const module: unknown = process.getBuiltinModule(from);
  const isWhole = exported === undefined || exported === "default";
  return module !== undefined &&
    (isWhole ? module : Object(module)[exported]) === Reflect.get(globalThis, name);
}
