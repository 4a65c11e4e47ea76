import { assertEquals } from "@std/assert";
import { A, ALICE, BOB, keys, SchedulerFixture } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { updateGraph } from "../../../tests/support/scheduler/scheduler_simulation.ts";
import { KEPT_INPUTS } from "../../state/model/records/kept_inputs.ts";

Deno.test("FailedInputs keeps a limited number of bytes for each program, the smallest inputs first", () => {
  const f = new SchedulerFixture();
  f.addWorker(A, 4);
  const limit = Math.min(2 ** 30, 0.1 * (f.state.workers.get(A)?.memoryLimit || Infinity));
  const fail = (client: typeof ALICE, name: string, shares: readonly number[]) => {
    const inputs = shares.map((_, i) => `${name}${i}`);
    f.client(client, updateGraph([...inputs.map((key) => [key] as const), [name, inputs]]));
    f.client(client, { op: "client-releases-keys", keys: keys(...inputs) });
    shares.forEach((share, i) => f.finish(`${name}${i}`, Math.floor(share * limit)));
    f.fail(name);
    return inputs.map((key) => f.stateOf(key));
  };
  assertEquals(fail(ALICE, "a", [0.9, 0.3, 0.4]), ["released", "memory", "memory"]);
  assertEquals(fail(ALICE, "b", [0.4, 0.2]), ["released", "memory"]);
  assertEquals(fail(BOB, "c", [0.9]), ["memory"]);
  assertEquals(f.state.view.clients.count, 2);

  f.client(ALICE, { op: "client-releases-keys", keys: keys("a", "b") });
  f.client(BOB, { op: "client-releases-keys", keys: keys("c") });
  assertEquals([f.state.tasks.size, f.state.clients.has(KEPT_INPUTS)], [0, false]);
});
