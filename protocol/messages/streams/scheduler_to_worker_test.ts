import { assertEquals } from "@std/assert";
import { isOfTasks } from "./scheduler_to_worker.ts";

Deno.test("isOfTasks recognizes the topics for prints, warnings and logs of tasks", () => {
  const ofTasks = ["console", "print", "warn", "forwarded-log-record-mine"];
  assertEquals([...ofTasks, "all", "scheduler", "printer"].filter(isOfTasks), ofTasks);
});
