/** Checks that keys stay out of the pool of small `Buffer`s, and that this pool is not sent. */

import { assert, assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { Scheduler, Worker } from "../../../mod.ts";
import { readPem } from "../../../security/x509/pem.ts";
import { Folder } from "../files/files.ts";
import { runToEnd } from "../processes.ts";
import { dask } from "../stored.ts";

/** The client's program. */
export const POOL_PROGRAM: URL = new URL("pool_program.ts", import.meta.url);

/** Whether `memory` has the private key in a PEM text, as text or in binary form. */
export function hasKey(memory: Buffer, pem: string): boolean {
  const [block] = readPem(pem);
  assert(block !== undefined);
  return memory.includes(Buffer.from(block.content)) || memory.includes(pem.split("\n")[2] ?? "");
}

/**
 * Runs {@linkcode POOL_PROGRAM} against a cluster with TLS.
 *
 * @param hasPool Whether the client's runtime has a pool. Bun has none.
 */
export async function checkPool(command: readonly [string, ...string[]], hasPool = true): Promise<void> {
  using folder = new Folder();
  await dask("certs", folder.path);
  const local = (role: string) => ({ host: "127.0.0.1", config: `${folder.path}/${role}.yaml` });
  await using scheduler = await Scheduler.start({ ...local("scheduler"), port: 0 });
  await using _worker = await Worker.start(scheduler.address, { ...local("worker"), nthreads: 1 });
  const key = await Deno.readTextFile(`${folder.path}/client.key`);
  const whole = hasPool ? "refused" : "abcdefgh";
  for (const form of ["files", "config"]) {
    const { code, stdout, stderr } = await runToEnd({
      command: [...command, scheduler.address, folder.path, form],
    });
    assertEquals(code, 0, stderr);
    const { outcomes, pool } = JSON.parse(stdout) as { outcomes: unknown; pool: string };
    const memory = Buffer.from(pool, "base64");
    assertEquals(memory.includes("neighbour"), hasPool);
    assert(!hasKey(memory, key), `The pool has the key from the ${form}`);
    assertEquals(outcomes, {
      "Buffer": "abcdefgh",
      "exact view": "abcdefgh",
      "exact views": hasPool ? "abcdefghijklmnop" : "abcdefgh",
      "argument": whole,
      "view as argument": whole,
      "outer variable": whole,
      "scatter": whole,
      "result": "refused",
      "view as result": "refused",
    });
  }
}
