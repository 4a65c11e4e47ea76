import { assertEquals } from "@std/assert";
import { ExtensionFixture } from "../../../tests/support/scheduler/extension_fixture.ts";
import { ALICE } from "../../../tests/support/scheduler/scheduler_fixture.ts";
import { CancelledRequests } from "./cancelled_requests.ts";

Deno.test("A queue loses no item to a request that thousands of cancellations overtake", () => {
  const fixture = new ExtensionFixture();
  const name = "q";
  fixture.ask("queue_create", { name });
  fixture.ask("queue_put", { name, data: 1 });
  const ended = (i: number) => ({ op: "queue-get-ended", name, token: `${ALICE}/${i}`, got: false });
  fixture.send(ALICE, ...Array.from({ length: 3000 }, (_, i) => ended(i)));
  assertEquals(fixture.answer("queue_get", { name, token: `${ALICE}/0` }), null);
  assertEquals(fixture.answer("queue_qsize", { name }), 1);
});

Deno.test("CancelledRequests evicts tokens by age and count together, or by count alone at the upper limit", () => {
  const isKept = (count: number, secondsEach: number) => {
    const ended = new CancelledRequests();
    for (let i = 0; i < count; i++) ended.add(`${i}`, i * secondsEach);
    return ended.take("0");
  };
  assertEquals([isKept(1000, 3600), isKept(3000, 0.01)], [true, true]);
  assertEquals([isKept(3000, 1), isKept(100_001, 0)], [false, false]);
});
