/** Keys and tokens stay out of the memory that small `Buffer`s share, and that memory is not sent. */

import { assert, assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { decodeToken } from "../../security/join/token.ts";
import { Folder } from "../support/files/files.ts";
import { runToEnd } from "../support/processes.ts";
import { checkPool, hasKey, POOL_PROGRAM } from "../support/runtimes/pool_check.ts";
import { dask } from "../support/stored.ts";

Deno.test("Client keeps its key out of the Buffer pool, and refuses that pool as a value", async () => {
  await checkPool([Deno.execPath(), "run", "--allow-net", "--allow-read", POOL_PROGRAM.href]);
});

Deno.test("Scheduler and a joined Worker keep their keys and the token out of the Buffer pool", async () => {
  using folder = new Folder();
  await dask("certs", folder.path);
  const program = new URL("../support/fixtures/pool_of_roles.ts", import.meta.url).href;
  const { code, stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "-A", program, folder.path],
  });
  assertEquals(code, 0, stderr);
  const pool = Buffer.from(stdout, "base64");
  assert(pool.some((byte) => byte !== 0), "The pool was not used");
  const read = (name: string) => Deno.readTextFileSync(`${folder.path}/${name}`);
  const keys = {
    scheduler: read("scheduler.key"),
    issuer: read("worker-issuer.key"),
    token: decodeToken(read("token")).key,
  };
  assertEquals(Object.entries(keys).filter(([, key]) => hasKey(pool, key)).map(([name]) => name), []);
  assertEquals(["PRIVATE KEY", "dasktoken"].filter((mark) => pool.includes(mark)), []);
});
