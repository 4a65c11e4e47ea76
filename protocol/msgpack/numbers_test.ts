import { assertEquals, assertThrows } from "@std/assert";
import { printedWithNatives } from "../../tests/support/protocol/natives.ts";
import { decodeMsgpack, encodeMsgpack, MsgpackError } from "./msgpack.ts";

Deno.test("decodeMsgpack reads every kind of number exactly, at each end of a list of numbers", () => {
  const edges = [0, 5, 7, 8, 15, 16, 31, 32, 48].flatMap((bits) =>
    [-1, 0, 1].map((step) => 2 ** bits + step)
  );
  const numbers = [...edges, 0.5, NaN, Infinity, 2 ** 53 - 1, 2 ** 53, 2n ** 53n, 2n ** 63n];
  for (const odd of [...numbers, ...numbers.map((one) => -one), 2n ** 64n - 1n, null, "text"]) {
    for (const length of [7, 255, 256, 1030]) {
      const rest = Array.from({ length }, (_, i) => i);
      const lists = [[odd, ...rest], [...rest, odd]];
      const [first = [], last = []] = decodeMsgpack(encodeMsgpack(lists)) as unknown[][];
      assertEquals(
        [first, last, Object.is(first[0], odd), Object.is(last[length], odd)],
        [...lists, true, true],
      );
    }
  }
});

Deno.test("decodeMsgpack refuses a list of numbers that is cut anywhere", () => {
  const bytes = encodeMsgpack([1, 200, -200, 0.5, 70_000, 1, 2, 2 ** 40]);
  for (let end = 0; end < bytes.length; end++) {
    assertThrows(() => decodeMsgpack(bytes.subarray(0, end)), MsgpackError);
  }
});

Deno.test("decodeMsgpack gives number arrays V8's specialized kinds, however earlier arrays were used", async () => {
  const printed = await printedWithNatives(`
    import { decodeMsgpack, encodeMsgpack } from "${import.meta.resolve("./msgpack.ts")}";
    const formOf = new Function("list", "return %HasDoubleElements(list) ? 'floats' : %HasSmiElements(list)");
    const forms = new Set();
    for (const length of [8, 8, 5000, 5000]) {
      for (const [first, step] of [[0, 1], [200, 0.25], [17e11, 1]]) {
        const list = decodeMsgpack(encodeMsgpack(Array.from({ length }, (_, i) => first + i * step)));
        forms.add(first + " " + formOf(list));
        list[0] = "text";
      }
    }
    console.log([...forms].join());`);
  assertEquals(printed, "0 true,200 floats,1700000000000 floats\n");
});
