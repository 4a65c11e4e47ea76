import { assertEquals } from "@std/assert";
import { run } from "./run.ts";

const posix = { ignore: Deno.build.os === "windows" };

Deno.test("run kills a command that stays silent", posix, async () => {
  const { code } = await run(["sleep", "30"], { quiet: true, silenceLimit: 0.001 });
  assertEquals(code, 128 + 9);
});

Deno.test("run lets a command take longer than the limit while it prints", posix, async () => {
  const script = "for i in $(seq 14); do echo $i; sleep 1; done";
  const { code, output } = await run(["sh", "-c", script], { quiet: true, silenceLimit: 12 / 60 });
  assertEquals([code, output.trim().split("\n").length], [0, 14]);
});
