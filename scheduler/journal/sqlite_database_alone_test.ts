import { assert, assertEquals } from "@std/assert";
import { join } from "node:path";
import { SqliteDatabase } from "./sqlite_database.ts";

Deno.test("SqliteDatabase.commit leaves no native memory for the garbage collector to free", () => {
  using stack = new DisposableStack();
  const folder = stack.adopt(
    Deno.makeTempDirSync({ prefix: "dask-journal-" }),
    (path) => Deno.removeSync(path, { recursive: true }),
  );
  const path = join(folder, "j");
  Deno.writeFileSync(path, new Uint8Array());
  const database = stack.adopt(new SqliteDatabase("j", path), (own) => own.close());
  const row = { kind: "task", key: "x", value: new Uint8Array(8) };
  database.commit([row]);
  /**
   * Returns the growth of the memory outside V8's heap. These commits write nothing, so no disk slows them.
   */
  const growthBy = (commits: number) => {
    const native = ({ rss, heapTotal } = Deno.memoryUsage()) => rss - heapTotal;
    const before = native();
    for (let i = 0; i < commits; i++) database.commit([{ kind: "task", key: "absent", value: null }]);
    return native() - before;
  };
  growthBy(500);
  const bytes = growthBy(3000) / 3000;
  assert(bytes < 5000, `Each commit leaves ${bytes} bytes`); // its statements take 16 kB
  assertEquals(database.read(), [row]);
});
