/** Runs programs that use V8's native syntax to inspect how a value is stored. */

import { assertEquals } from "@std/assert";

/** Returns what a program prints. In a `new Function` it can use `%HasFastProperties` and such. */
export async function printedWithNatives(program: string): Promise<string> {
  const { code, stdout } = await new Deno.Command(Deno.execPath(), {
    args: ["eval", "--v8-flags=--allow-natives-syntax,--no-concurrent-recompilation", program],
    stderr: "inherit",
  }).output();
  assertEquals(code, 0);
  return new TextDecoder().decode(stdout);
}
