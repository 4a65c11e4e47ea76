/**
 * Lints all Python files, tests too, with the rules of `ruff.toml`.
 *
 * Run with `deno task test ruff`; further arguments, such as `--fix`, are passed to `ruff check`.
 */

import { root } from "../common/package.ts";
import { pipProgram } from "../setup/pip.ts";
import { printLine, run } from "../common/run.ts";
import { closingLine, none } from "../common/summary.ts";

const ruff = await pipProgram("ruff", "0.17.9");
const { code } = await run([ruff, "check", "--no-cache", ...Deno.args], { cwd: root });
printLine(`\n${closingLine({ ...none, [code === 0 ? "passed" : "failed"]: 1 })}`);
Deno.exit(code === 0 ? 0 : 1);
