/** Captures what `show` prints. */

import { format } from "node:util";

/** Returns the text that `run` passes to `console.log`, and prints none of it. */
export async function loggedBy(run: () => Promise<void>): Promise<string> {
  const output = globalThis.console;
  const { log } = output;
  const lines: string[] = [];
  output.log = (...values) => void lines.push(format(...values));
  await run().finally(() => output.log = log);
  return lines.join("\n");
}
