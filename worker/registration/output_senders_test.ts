import { assertEquals } from "@std/assert";
import type { JobId } from "../../protocol/messages/monitoring/jobs.ts";
import type { ProgramOutput, TaskOutput } from "../../protocol/messages/streams/job_output.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { ProgramId } from "../../protocol/messages/types/programs.ts";
import { ManualClock } from "../../tests/support/manual_clock.ts";
import { ProgramOutputSender } from "./program_output_sender.ts";
import { TaskOutputSender } from "./task_output_sender.ts";

function print(sender: TaskOutputSender, count: number, program = "p"): void {
  const line = {
    key: "k" as Key,
    attempt: 1,
    level: "info",
    program: program as ProgramId,
    dropped: 0,
  } as const;
  for (let i = 0; i < count; i++) sender.add({ ...line, text: String(i) });
}

function started(): { clock: ManualClock; sender: TaskOutputSender; take: () => unknown[][] } {
  const [clock, sent] = [new ManualClock(), [] as TaskOutput[]];
  const sender = new TaskOutputSender(clock, (message) => sent.push(message));
  sender.resume();
  const take = () =>
    sent.splice(0).map(({ program, dropped, lines }) => [program, dropped, lines.length, lines.at(-1)?.text]);
  return { clock, sender, take };
}

Deno.test("TaskOutputSender holds the last lines of each program beyond its rate, and counts the others", () => {
  const { clock, sender, take } = started();
  print(sender, 100_000);
  print(sender, 2, "quiet");
  assertEquals(take().length, 1000);
  clock.expire();
  assertEquals(take(), [["p", 98_980, 20, "99999"], ["quiet", 0, 2, "1"]]);
  print(sender, 2);
  clock.milliseconds += 1000;
  print(sender, 1);
  assertEquals([take(), clock.timers.size], [[["p", 0, 2, "1"], ["p", 0, 1, "0"]], 0]);
  sender.isUnlimited = true;
  print(sender, 5000);
  assertEquals(take().length, 5000);
});

Deno.test("TaskOutputSender keeps the last lines of an outage for the next scheduler", () => {
  const { clock, sender, take } = started();
  sender.pause();
  print(sender, 1500);
  sender.flush();
  assertEquals([take(), clock.timers.size], [[], 0]);
  sender.resume();
  assertEquals(take(), [["p", 500, 1000, "1499"]]);
});

Deno.test("ProgramOutputSender numbers its lines, and repeats as many as a record keeps", () => {
  const [clock, sent] = [new ManualClock(), [] as ProgramOutput[]];
  const sender = new ProgramOutputSender("j" as JobId, clock, (message) => sent.push(message));
  for (let i = 0; i < 25_000; i++) sender.write("stdout", String(i));
  clock.expire();
  sender.write("stderr", "last");
  sender.flush();
  sender.resend();
  assertEquals(sent.map(({ first, lines }) => [first, lines.length, lines[0]?.text]), [
    [15_000, 10_000, "15000"],
    [25_000, 1, "last"],
    [15_001, 10_000, "15001"],
  ]);
  assertEquals(clock.timers.size, 0);
});

Deno.test("ProgramOutputSender sends no text that a message would turn into a key", () => {
  const sent: ProgramOutput[] = [];
  const sender = new ProgramOutputSender("j" as JobId, new ManualClock(), (message) => sent.push(message));
  sender.write("stdout", "\x0142");
  sender.flush();
  assertEquals(sent[0]?.lines[0]?.text, "\ufffd42");
});
