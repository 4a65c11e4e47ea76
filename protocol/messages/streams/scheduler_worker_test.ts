import { assertEquals } from "@std/assert";
import { isOfTasks } from "./scheduler_worker.ts";

Deno.test("isOfTasks knows the topics of what tasks print, warn of and log", () => {
  const ofTasks = ["console", "print", "warn", "forwarded-log-record-mine"];
  assertEquals([...ofTasks, "all", "scheduler", "printer"].filter(isOfTasks), ofTasks);
});
