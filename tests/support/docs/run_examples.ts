/** Runs self-contained example programs against this checkout. */

import { fileURLToPath } from "node:url";
import { root } from "../../../tools/common/package.ts";
import { rolePermissions, runToEnd } from "../processes.ts";

/** What an example printed, and its error if it had one. */
export interface Ran {
  readonly stdout: string;
  readonly error: string | undefined;
}

/** Stands before and behind what an example prints. */
const MARK = "=====";

/** Runs one example after the other in one process: starting it costs more than most examples. */
export async function runExamples(
  programs: readonly string[],
  flags: readonly string[] = [],
): Promise<Map<string, Ran>> {
  // Beside deno.json, so that the package's own name is this checkout.
  const folder = await Deno.makeTempDir({ dir: fileURLToPath(root), prefix: ".examples-" });
  try {
    for (const [i, program] of programs.entries()) await Deno.writeTextFile(`${folder}/${i}.ts`, program);
    const all = `for (let i = 0; i < ${programs.length}; i++) {
      console.log("${MARK}");
      const error = await import(\`./\${i}.ts\`).then(() => undefined, (error) => Deno.inspect(error));
      console.log("${MARK}" + JSON.stringify({ error }));
    }`;
    await Deno.writeTextFile(`${folder}/all.ts`, all);
    const command = [
      Deno.execPath(),
      "run",
      "--no-check",
      "--no-lock",
      ...rolePermissions,
      ...flags,
    ] as const;
    const { code, stdout, stderr } = await runToEnd({ command: [...command, `${folder}/all.ts`] });
    const parts = stdout.split(`${MARK}\n`).slice(1);
    return new Map(programs.map((program, i) => {
      const [text = "", end] = parts[i]?.split(MARK) ?? [];
      // One that ends the process has no end, and those after it have not begun.
      const error = end === undefined || code !== 0
        ? `the process ended with ${code}\n${stderr.slice(-2000)}`
        : (JSON.parse(end) as { error?: string }).error;
      return [program, { stdout: text, error }];
    }));
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}
