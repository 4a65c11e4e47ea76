/**
 * Release 0.3 sent errors without their fields that are not enumerable. It wrote `testdata/0.3/` with the
 * three calls below.
 */

import { assertEquals } from "@std/assert";
import { Client } from "../../mod.ts";
import { Folder } from "../support/files/files.ts";

const EARLIER = new URL("testdata/0.3/", import.meta.url);
/** The source is part of the entries' keys, so no transpiler may reformat it. */
const fn = (source: string) => new Function("x", source) as (x: unknown) => never;

Deno.test("A cache of 0.3 gives no error without its fields, nor a result that was computed from one", async () => {
  using folder = new Folder();
  for (const { name } of Deno.readDirSync(EARLIER)) {
    Deno.copyFileSync(new URL(name, EARLIER), `${folder.path}/${name}`);
  }
  await using client = await Client.connect(undefined, { nWorkers: 1, threadsPerWorker: 1 });
  const cached = client.with({ cache: folder.path, pure: true });
  const check = cached.submit(
    fn(
      'const e = new Error("bad"); e.stack = ""; return { error: Object.defineProperty(e, "issues", { value: [x] }) }',
    ),
    7,
  );
  const count = fn("return x.error.issues?.length ?? 0");
  const checked: { error: { issues: unknown } } = await check.result();
  assertEquals(checked.error.issues, [7]);
  assertEquals(await cached.submit(count, check).result(), 1);
  assertEquals(await cached.submit(count, checked).result(), 1); // as an argument
  const drawn = cached.submit(fn("return [new Date(x), Math.random()]"), 1);
  assertEquals(await drawn.result(), [new Date(1), 0.3628017557445097]); // still a hit
});
