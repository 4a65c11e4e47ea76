import { assertEquals } from "@std/assert";
import { isTaskOutputTopic } from "./scheduler_to_worker.ts";

Deno.test("isTaskOutputTopic recognizes the topics for prints, warnings and logs of tasks", () => {
  const ofTasks = ["console", "print", "warn", "forwarded-log-record-mine"];
  assertEquals([...ofTasks, "all", "scheduler", "printer"].filter(isTaskOutputTopic), ofTasks);
});
