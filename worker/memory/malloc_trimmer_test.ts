import { assertEquals } from "@std/assert";
import { programCommand, runToEnd } from "../../tests/support/processes.ts";

const urlOf = (path: string) => JSON.stringify(new URL(path, import.meta.url).href);

/** Frees 120 MB below a small live array in the heap, and waits until half of it is returned to the OS. */
const PROGRAM = `
  import { systemClock } from ${urlOf("../../internal/async/clock.ts")};
  import { MallocTrimmer } from ${urlOf("malloc_trimmer.ts")};

  const used = () => Deno.memoryUsage().rss;
  const results = Array.from({ length: 30_000 }, () => new Uint8Array(4096).fill(1));
  const before = used();
  results.fill(null, 0, -1);
  gc();
  console.log(used() > before - 60e6 ? "stays" : "goes by itself");

  using trimmer = new MallocTrimmer(systemClock);
  for (let looks = 0; used() > before - 60e6 && looks < 2500; looks++) {
    trimmer.trim();
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
  console.log(used() > before - 60e6 ? "stays" : "goes", results.at(-1).length);
`;

// Use a separate process, because other tests share this one's memory. It must exit by itself.
Deno.test("MallocTrimmer returns free memory to the OS, without any permission", {
  ignore: Deno.build.os !== "linux",
}, async () => {
  const ended = await runToEnd({ command: programCommand(PROGRAM, "--v8-flags=--expose-gc") });
  assertEquals(ended, { code: 0, stdout: "stays\ngoes 4096\n", stderr: "" });
});
