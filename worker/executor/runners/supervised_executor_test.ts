import { assertEquals } from "@std/assert";
import { Harness, waitForFile } from "../../../tests/support/worker/executor_harness.ts";
import { Folder } from "../../../tests/support/files/files.ts";

/** Blocks its thread until the file `end` exists. */
function block(started: string, end: string): void {
  Deno.writeTextFileSync(started, "yes");
  while (Deno.readTextFileSync(end) === "") Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
}

for (const kind of ["threads", "processes"] as const) {
  Deno.test(`isInProgress is false for tasks behind a synchronous one, in ${kind} for several tasks`, async () => {
    using folder = new Folder();
    const options = { nthreads: 1, tasksPerThread: 4 };
    await using harness =
      await (kind === "threads" ? Harness.start(options) : Harness.startProcesses(options));
    const [started, end] = [`${folder.path}/started`, folder.file("end", "")];
    const requests = [0, 1, 2].map(() => harness.request(block, [started, end]));
    harness.executor.execute(requests);
    await waitForFile(started);
    assertEquals(requests.map(({ key }) => harness.executor.isInProgress(key)), [true, false, false]);
    Deno.writeTextFileSync(end, "end");
    for (const { key } of requests) await harness.outcome(key);
  });
}
