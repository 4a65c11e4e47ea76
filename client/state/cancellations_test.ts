import { assert, assertEquals } from "@std/assert";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import { Cancellations, reasonByInput } from "./cancellations.ts";
import type { KeyRef } from "./key_state.ts";

Deno.test("Cancellations visits only the dependents of cancelled keys, when many keys arrive one by one", () => {
  let poller = 0;
  const wantOf = (name: string) => ({
    key: name as Key,
    get since() {
      poller++;
      return 1;
    },
  } as unknown as KeyRef);
  const cancellations = new Cancellations();
  cancellations.add(2, []);
  const inputs = Array.from({ length: 100 }, (_, i) => wantOf(`input-${i}`));
  const takers = inputs.map((input, i) => {
    const taker = wantOf(`taker-${i}`);
    cancellations.suspect(taker, [input]);
    return taker;
  });
  const last = wantOf("last");
  cancellations.suspect(last, takers.slice(0, 1));
  assertEquals(cancellations.reached([inputs[0]?.key as Key], 1), [takers[0] as KeyRef, last]);
  assertEquals(cancellations.reached([inputs[1]?.key as Key], 0), [], "it was asked for again since");
  poller = 0;
  for (const { key } of inputs) cancellations.reached([key], 1);
  assert(poller <= 2 * inputs.length, `${poller} looks`);
  assertEquals(cancellations.confirm(2), []);
  assertEquals(cancellations.reached([inputs[0]?.key as Key], 1), []);
});

Deno.test("Cancellations stops tracking a task when the cancellation before it is confirmed", () => {
  const wantOf = (key: string) => ({ key, since: 0 } as unknown as KeyRef);
  const [input, first, second, early, late] = ["input", "a", "b", "c", "d"].map(wantOf) as [
    KeyRef,
    ...KeyRef[],
  ];
  const cancellations = new Cancellations();
  cancellations.add(1, [first as KeyRef]);
  cancellations.suspect(early as KeyRef, [input]);
  cancellations.add(3, [second as KeyRef]);
  cancellations.suspect(late as KeyRef, [input]);
  assertEquals([cancellations.confirm(0), cancellations.reached([input.key], 0)], [[], [early, late]]);
  assertEquals([cancellations.confirm(2), cancellations.reached([input.key], 2)], [[first], [late]]);
  assertEquals([cancellations.confirm(3), cancellations.reached([input.key], 3)], [[second], []]);
});

Deno.test("reasonByInput names the input, and of a chain only the first cause, if there is one", () => {
  const [a, b] = ["a", "b"] as [Key, Key];
  assertEquals(reasonByInput(a, undefined), 'it takes "a", which was cancelled');
  assertEquals(reasonByInput(b, reasonByInput(a, "enough")), 'it takes "b", which was cancelled: enough');
});
