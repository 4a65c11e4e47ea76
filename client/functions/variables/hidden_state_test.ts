import { assertEquals } from "@std/assert";
import { hiddenStateOf } from "./hidden_state.ts";

const stateOf = (source: string) => hiddenStateOf((0, eval)(`(${source})`));

Deno.test("hiddenStateOf finds a map whose keys are instances, also in a parent or a constructor function", () => {
  for (
    const source of [
      "class { constructor(n) { side.set(this, n); } }",
      "class { add(x) { if (x) side.set(this, x); } total() { return side.get(this); } }",
      "class { next() { side.set(this, side.get(this) + 1); } }",
      "class extends (class { constructor() { side.set(this, 1); } }) {}",
      "function Cart(n) { side.set(this, n); }",
    ]
  ) assertEquals(stateOf(source), 'it keeps state in "side"', source);
  assertEquals(
    stateOf("class { n() { return __classPrivateFieldGet(this, _n); } }"),
    "it has private members",
  );
});

Deno.test("hiddenStateOf accepts a memo table, and other calls with this", () => {
  assertEquals(
    stateOf("class { area() { if (!memo.has(this)) memo.set(this, this.a ** 2); return memo.get(this); } }"),
    undefined,
  );
  assertEquals(stateOf("class { constructor(all) { Object.assign(this, all); } }"), undefined);
});
