import { assertEquals } from "@std/assert";
import type { Comm } from "../../comm/core/comm.ts";
import type { JobOutput, JobRecord } from "../../protocol/messages/monitoring/jobs.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { programOf } from "../../protocol/messages/types/programs.ts";
import { canonicalKey } from "../../protocol/msgpack/canonical_keys.ts";
import { JobsFixture } from "../../tests/support/scheduler/jobs_fixture.ts";
import { A } from "../../tests/support/scheduler/scheduler_fixture.ts";
import type { Driver } from "../driver/driver.ts";
import { jobHandlers } from "./jobs.ts";

Deno.test("get_job and get_job_output name a task with a tuple key as Python does", async () => {
  const fixture = new JobsFixture();
  const [client, key] = [fixture.connect("etl"), canonicalKey(["load", 0]) as Key];
  fixture.submit(client, [key]);
  const lines = [{ time: 1, key, attempt: 1, level: "info", text: "loading" }] as const;
  const messages = [{ op: "task-output", program: programOf(client), dropped: 0, lines }] as const;
  fixture.handle({ op: "worker-messages", worker: A, messages });
  fixture.run(key, 1, new RangeError("bad row"));

  const driver = { request: fixture.askItself.bind(fixture), committed: () => {} } as unknown as Driver;
  const handlers = jobHandlers(driver, undefined);
  const caller = [{} as Comm, new AbortController().signal] as const;
  const { slowest, failures } = await handlers.get_job({ op: "get_job", job: "etl" }, ...caller) as JobRecord;
  const request = { op: "get_job_output", job: "etl", from: 0, key: null, last: null, timeout: 0 } as const;
  const output = await handlers.get_job_output(request, ...caller) as JobOutput;
  assertEquals(
    [...slowest, ...failures, ...output.lines].map(({ key }) => key),
    Array(3).fill("('load', 0)"),
  );
});
