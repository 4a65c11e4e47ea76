import { assertEquals } from "@std/assert";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { PythonSchedulerMirror } from "./python_scheduler_mirror.ts";

const [A, B, C, D] = ["a", "b", "c", "d"] as unknown as [Key, Key, Key, Key];

Deno.test("PythonSchedulerMirror knows released tasks as long as a wanted one needs them", () => {
  const tasks = new PythonSchedulerMirror();
  tasks.add(A, []);
  tasks.add(B, [[A, 0]]);
  tasks.add(C, [[B, 0], [A, 1], [B, 2]]);
  tasks.add(D, [[C, 0]]);
  for (const key of [B, C]) tasks.release(key);
  assertEquals([tasks.releasedDependents([A]), tasks.releasedDependents([D])], [[B, C], []]);
  tasks.want(B);
  assertEquals(tasks.releasedDependents([A]), [C]);
  tasks.release(D);
  assertEquals(tasks.releasedDependents([A]), []);
  tasks.release(B);
  assertEquals(tasks.size, 0);
});
