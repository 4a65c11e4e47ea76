import { assertEquals } from "@std/assert";
import { TaskDurationProfile } from "./task_duration_profile.ts";

Deno.test("TaskDurationProfile counts 10 ms samples by function, and drops the oldest", () => {
  const profile = new TaskDurationProfile();
  const tree = (fields = {}) => {
    const { count, children } = profile.tree({ start: null, stop: null, key: null, ...fields });
    return [count, Object.values(children).map((child) => [child.description.name, child.count])];
  };
  const unnamed = () => {
    throw new Error("too short for a name");
  };
  profile.add(10, 10.5, () => "load");
  profile.add(10, 10.0005, unnamed);
  profile.add(20, 20.25, () => "mean");
  profile.add(20, 20.25, () => "load");
  assertEquals(tree(), [100, [["load", 75], ["mean", 25]]]);
  assertEquals(tree({ start: 15 }), [50, [["mean", 25], ["load", 25]]]);
  assertEquals(tree({ stop: 15, key: "load" }), [50, [["load", 50]]]);
  for (let second = 0; second < 3600; second++) profile.add(100 + second, 100.5 + second, () => "later");
  assertEquals(tree({ stop: 99 }), [0, []]);
});
