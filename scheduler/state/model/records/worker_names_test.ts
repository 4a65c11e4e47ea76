import { assertEquals } from "@std/assert";
import type { Address } from "../../../../protocol/messages/types/field_validators.ts";
import { canonicalKey } from "../../../../protocol/msgpack/canonical_keys.ts";
import { SchedulerFixture } from "../../../../tests/support/scheduler/scheduler_fixture.ts";

const SEVEN = canonicalKey(7) as string;
const [NUMBER, TEXT] = ["tls://10.0.0.1:7000", "tls://10.0.0.2:7000"] as [Address, Address];

Deno.test('WorkerNames keeps the names 7 and "7" apart, and finds either by string if it is the only one', () => {
  const fixture = new SchedulerFixture();
  const { workersByName: names } = fixture.state.machine;
  const add = (address: Address) => {
    const worker = { address, status: "running", nthreads: 1, name: "7", memory_limit: null } as const;
    return fixture.state.addWorker({ ...worker, isNumbered: address === NUMBER }, fixture.now++);
  };
  const found = () => ["7", SEVEN].map((name) => names.named(name)?.address);
  assertEquals(found(), [undefined, undefined]);
  add(NUMBER);
  assertEquals([found(), [...names.keys()].includes("7")], [[NUMBER, NUMBER], true]);
  add(TEXT);
  assertEquals([found(), names.among(["7", SEVEN]).size], [[TEXT, NUMBER], 2]);
  fixture.removeWorker(NUMBER);
  assertEquals(found(), [TEXT, undefined]);
  fixture.removeWorker(TEXT);
  assertEquals([found(), names.size], [[undefined, undefined], 0]);
});

Deno.test("SchedulerState finds one worker by its address or name, and knows its host, too", () => {
  const fixture = new SchedulerFixture();
  fixture.addWorker(TEXT, 1, "running", "gpu");
  const names = [TEXT, "gpu", "10.0.0.2", "other"];
  assertEquals(names.map((name) => fixture.state.view.workers.named(name)), [
    TEXT,
    TEXT,
    undefined,
    undefined,
  ]);
  assertEquals(names.map((name) => fixture.state.view.workers.isNamed(name)), [true, true, true, false]);
});
