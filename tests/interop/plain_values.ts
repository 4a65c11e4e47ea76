/** Python's plain values on this scheduler, compared with Dask's own. Run by `deno task test interop`. */

import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { Client, Scheduler } from "../../mod.ts";
import { Folder } from "../support/files/files.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram, startDaskScheduler, startDaskWorker } from "../support/python/python.ts";

const SCRIPT = fileURLToPath(new URL("plain_values.py", import.meta.url));
const LOCAL = { host: "127.0.0.1", port: 0, protocol: "tcp" } as const;

async function run(address: string, ...steps: string[]): Promise<string> {
  const { code, stdout, stderr } = await runToEnd({ command: [pythonProgram(), SCRIPT, address, ...steps] });
  assertEquals(code, 0, stderr);
  return stdout;
}

async function readAfter(address: string, ...steps: string[]): Promise<Record<string, string>> {
  await using _worker = await startDaskWorker(address);
  return JSON.parse(await run(address, ...steps, "read"));
}

Deno.test("Python's plain values come back as from Dask's own scheduler, also after a restart", async () => {
  const [dask, ofDask] = await startDaskScheduler();
  await using _ = dask;
  const expected = await readAfter(ofDask, "write");
  assertEquals(expected["variable order"], "{'scale': 2.0, '2025': 'b', '2024': 'a'}");

  using folder = new Folder();
  const options = { ...LOCAL, journal: `${folder.path}/journal` };
  {
    await using scheduler = await Scheduler.start(LOCAL);
    assertEquals(await readAfter(scheduler.address, "write"), expected);
  }
  {
    await using scheduler = await Scheduler.start(options);
    await run(scheduler.address, "write");
  }
  await using scheduler = await Scheduler.start(options);
  assertEquals(await readAfter(scheduler.address), expected);

  await using client = await Client.connect(scheduler.address);
  for (const shared of [client.variable("order"), client.metadata("values", "order")]) {
    assertEquals(await shared.get(), { scale: 2, 2025: "b", 2024: "a" });
  }
  assertEquals(await client.variable("marked").get(), { "\x01[1]": "\x01[2]", "\x01": '\x01"a"' });
});
