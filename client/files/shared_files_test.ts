import { assertEquals } from "@std/assert";
import type { ListedFile } from "../../protocol/messages/requests/list_files.ts";
import { compareFiles } from "./shared_files.ts";
import type { SchedulerClient } from "../connection/scheduler_client.ts";

/** Compares the workers "a" and "b". `look` gets the number of the look, counted over both. */
function compare(look: (time: number, worker: string) => ListedFile[]) {
  let time = 0;
  const ask = (_: unknown, { workers }: { workers: string[] }) =>
    Promise.resolve(Object.fromEntries(workers.map((worker) => {
      const files = look(time++, worker);
      return [worker, { files, digest: JSON.stringify(files) }];
    })));
  const scheduler = {
    isPython: false,
    ask,
    despiteRestarts: (attempt: () => unknown) => attempt(),
  } as unknown as SchedulerClient;
  const shared = { paths: ["/d"], directory: "/", includesProgram: false };
  return compareFiles(scheduler, new Map([["a", "a"], ["b", "b"]]), shared, {});
}

Deno.test("compareFiles accepts a shared folder that keeps growing, and still finds a lasting difference", async () => {
  const growing = (time: number): ListedFile[] => [
    ["/d/log", time, `${time}`],
    ...Array.from({ length: time }, (_, i): ListedFile => [`/d/${i}`, 1, "0"]),
  ];
  assertEquals(await compare(growing), {});
  assertEquals(await compare((time, worker) => [...growing(time), ["/d/cut", worker === "a" ? 9 : 4, "0"]]), {
    difference: '/d/cut has 9 bytes for worker "a", but 4 for worker "b"',
  });
});
