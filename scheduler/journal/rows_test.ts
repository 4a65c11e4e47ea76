import { assertEquals, assertMatch, assertThrows } from "@std/assert";
import { DistributedError } from "../../internal/errors.ts";
import type { Key } from "../../protocol/messages/types/field_validators.ts";
import type { Fact } from "../state/model/journal_facts.ts";
import { decodeRows, encodeChange } from "./rows.ts";
import type { JournalRow } from "./store.ts";

const FACT: Fact<"variable"> = {
  kind: "variable",
  id: ["é\ud800" as Key],
  value: { data: [Uint8Array.of(1, 2), "😀\0", new Uint8Array(), Uint8Array.of(9, 3, 9).subarray(1, 2)] },
};
const ROW = encodeChange(FACT) as JournalRow;

Deno.test("decodeRows reverses encodeChange, also for a row inside a larger buffer", () => {
  const value = Uint8Array.of(7, ...ROW.value, 7).subarray(1, -1);
  assertEquals(decodeRows("j", [{ ...ROW, value }]), [FACT]);
  assertEquals(encodeChange({ ...FACT, value: null }), { ...ROW, value: null });
});

Deno.test("decodeRows refuses every truncation of a row, and names the row", () => {
  for (let length = 0; length < ROW.value.length; length++) {
    const rows = [{ ...ROW, value: ROW.value.slice(0, length) }];
    const { code, message } = assertThrows(() => decodeRows("j", rows), DistributedError);
    assertEquals(code, "JOURNAL_DAMAGED");
    assertMatch(message, /^The journal j is damaged: its variable \["é/);
  }
});

Deno.test("decodeRows refuses a kind of fact from a newer release", () => {
  const { code, message } = assertThrows(
    () => decodeRows("j", [{ ...ROW, kind: "timer" }]),
    DistributedError,
  );
  assertEquals(code, "JOURNAL_VERSION");
  assertMatch(message, /newer release: it has facts of the kind "timer"/);
});
