import { assertEquals, assertMatch } from "@std/assert";
import { run } from "./run.ts";

const posix = { ignore: Deno.build.os === "windows" };

Deno.test("run kills a command that stays silent", posix, async () => {
  const { code } = await run(["sleep", "30"], { quiet: true, silenceLimit: 0.001 });
  assertEquals(code, 128 + 9);
});

Deno.test("run gives up on output that the child of an ended command holds open", posix, async () => {
  const { output } = await run(["sh", "-c", "sleep 600 & echo $!"], { quiet: true, silenceLimit: 5 / 60 });
  assertMatch(output, /^\d+$/m);
  Deno.kill(Number(output), "SIGKILL"); // throws if `run` has waited for it
});

Deno.test("run lets a command take longer than the limit while it prints", posix, async () => {
  const script = "for i in $(seq 14); do echo $i; sleep 1; done";
  const { code, output } = await run(["sh", "-c", script], { quiet: true, silenceLimit: 12 / 60 });
  assertEquals([code, output.trim().split("\n").length], [0, 14]);
});
