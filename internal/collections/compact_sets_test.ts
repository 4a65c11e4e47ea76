import { assert, assertEquals, assertStrictEquals } from "@std/assert";
import { Members, NONE, withMember, withoutMember } from "./compact_sets.ts";

class One {
  readonly alone: Members<One> = new Members([this]);
}

Deno.test("Members keeps its members in insertion order", () => {
  const [a, b, c] = [new One(), new One(), new One()];
  let set: Members<One> = NONE;
  assertEquals([set.size, set.has(a), [...set]], [0, false, []]);
  const seen = (): void => {
    assertEquals([...set], [...set.list]);
    assertEquals([...set.values()], [...set.list]);
    assertEquals(set.size, set.list.length);
  };
  for (const one of [a, a, b, a, c]) {
    set = withMember(set, one);
    assert(set.has(one));
    seen();
  }
  assertEquals(set.list.map((one) => [a, b, c].indexOf(one)), [0, 1, 2]);
  set = withoutMember(set, b);
  assertEquals([set.has(a), set.has(b), set.has(c)], [true, false, true]);
  set = withoutMember(set, a);
  seen();
  assertStrictEquals(set, c.alone);
  assertStrictEquals(withoutMember(set, c), NONE);
  assertEquals(a.alone.size, 1);
});

Deno.test("Members behaves like a Set as it grows and shrinks", () => {
  const all = Array.from({ length: 20 }, () => new One());
  const model = new Set<One>();
  let set: Members<One> = NONE;
  const check = (): void => {
    assertEquals(set.list.map((one) => all.indexOf(one)), [...model].map((one) => all.indexOf(one)));
    assertEquals(all.map((one) => set.has(one)), all.map((one) => model.has(one)));
  };
  for (let most = 1; most <= all.length; most++) {
    for (const one of [...all.slice(0, most), ...all.slice(0, most)]) {
      set = withMember(set, one);
      model.add(one);
      check();
    }
    while (model.size > 0) {
      const one = [...model][most % model.size] as One;
      set = withoutMember(set, one);
      model.delete(one);
      check();
    }
  }
});

Deno.test("Members accepts any values, and ignores the removal of a non-member", () => {
  let set: Members<number> = NONE;
  for (let size = 0; size < 12; size++) {
    assertStrictEquals(set.excluding(-1), set);
    assertEquals(set.list, Array.from({ length: size }, (_, i) => i));
    set = set.including(size).including(size);
  }
  for (let first = 0; first < 12; first++) {
    assertEquals(set.excluding(-1).list, Array.from({ length: 12 - first }, (_, i) => first + i));
    set = set.excluding(first);
  }
  assertStrictEquals(set, NONE);
});
