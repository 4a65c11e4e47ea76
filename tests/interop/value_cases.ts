/** Checks of values and errors that pass between the languages, for clusters that tests have started. */

import { assertEquals, assertRejects } from "@std/assert";
import { type Client, TaskError } from "../../mod.ts";

const LONG = { timeout: "60s" } as const;

/** A Python task fails if it can't read an input. The input stays usable. */
export async function failsOnUnreadable(client: Client): Promise<void> {
  const [a, b] = client.map((text: string) => new RegExp(text), ["a", "b"]);
  const good = client.submit(() => "good");
  for (const [retries, inputs] of [[0, [a]], [1, [a, good]], [0, [a, b]]] as const) {
    const task = client.with({ retries }).python("builtins:len")(inputs);
    await assertRejects(() => task.result(LONG), TaskError, "an instance of a class");
  }
  assertEquals(await client.python("builtins:len")(good).result(LONG), 4);
  assertEquals(await a?.result(LONG), /a/);
}

/** Python can change typed arrays in place, however they get there. */
export async function changesArrays(client: Client): Promise<void> {
  const sort = client.python("lambda v: v['xs'].sort() or v['xs']");
  const sorted = [
    sort({ xs: Float64Array.of(2, 1) }),
    sort(client.submit(() => ({ xs: Float64Array.of(2, 1) }))),
    sort({ xs: client.submit(() => Float64Array.of(2, 1)) }),
    sort({ xs: await client.scatter(Float64Array.of(2, 1), LONG) }),
  ];
  for (const one of sorted) assertEquals(await one.result(LONG), Float64Array.of(1, 2));
}

/** The message of a Python error is the text that Python shows. */
export async function keepsErrorTexts(client: Client): Promise<void> {
  const texts = {
    "open('/no/a')": "[Errno 2] No such file or directory: '/no/a'",
    "import os; os.rename('/no/a', '/no/b')": "[Errno 2] No such file or directory: '/no/a' -> '/no/b'",
    "bytes([255]).decode()": "'utf-8' codec can't decode byte 0xff in position 0: invalid start byte",
    "import subprocess; raise subprocess.CalledProcessError(returncode=3, cmd='x')":
      "Command 'x' returned non-zero exit status 3.",
    "raise ValueError({'a': 1})": "{'a': 1}",
  };
  const fail = (code: string) =>
    assertRejects(() => client.python("lambda code: exec(code)")(code).result(LONG), TaskError);
  const errors = await Promise.all(Object.keys(texts).map(fail));
  assertEquals(errors.map(({ message }) => message), Object.values(texts));
  const { cause } = await fail("raise ValueError() from FileNotFoundError(2, 'Gone', 'a', None, 'b')");
  assertEquals((cause as Error).message, "[Errno 2] Gone: 'a' -> 'b'");
}
