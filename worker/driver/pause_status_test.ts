import { assertEquals } from "@std/assert";
import type { WorkerStatus } from "../../protocol/messages/types/field_validators.ts";
import { PauseStatus } from "./pause_status.ts";

Deno.test("PauseStatus resumes after low memory only if the scheduler has not paused the worker", () => {
  const reported: WorkerStatus[] = [];
  const status = new PauseStatus((name) => reported.push(name));
  const after = (change: () => void): WorkerStatus[] => {
    change();
    return reported.splice(0);
  };
  assertEquals(after(() => status.setLowMemory(false)), []);
  assertEquals(after(() => status.setLowMemory(true)), ["paused"]);
  assertEquals(after(() => status.setRequested("running")), ["paused"]);
  assertEquals(after(() => status.setLowMemory(false)), ["running"]);
  assertEquals(after(() => status.setRequested("closing_gracefully")), ["closing_gracefully"]);
  assertEquals(after(() => status.setLowMemory(true)), []);
  assertEquals(after(() => status.setLowMemory(false)), []);
  assertEquals(after(() => status.setRequested("running")), ["running"]);
});
