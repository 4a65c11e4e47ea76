import { assertEquals } from "@std/assert";
import type { WorkerStatus } from "../../protocol/messages/types/field_validators.ts";
import { Status } from "./pause_status.ts";

Deno.test("Status resumes after low memory only if the scheduler has not paused the worker", () => {
  const told: WorkerStatus[] = [];
  const status = new Status((name) => told.push(name));
  const after = (change: () => void): WorkerStatus[] => {
    change();
    return told.splice(0);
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
