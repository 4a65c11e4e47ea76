import { assert, assertEquals, assertMatch, assertThrows } from "@std/assert";
import { fromTagged, loadVectors } from "../../../tests/support/protocol/vectors.ts";
import { canonicalKey } from "../../msgpack/canonical_keys.ts";
import { type Key, MessageError, type RawMessage } from "../types/field_validators.ts";
import { parseFeed } from "./feed.ts";

const FEEDS = new Map(
  loadVectors("feeds").map(({ id, description: _, ...message }) => [
    String(id),
    parseFeed(fromTagged(message, { floats: false }) as RawMessage),
  ]),
);

Deno.test("parseFeed recognizes Dask's progress bars by their pickles, and reads their keys", () => {
  const keys = new Set(["x", canonicalKey(["y", 1]) as Key]);
  for (
    const [id, by, complete] of [["one", null, false], ["prefix", "prefix", true], ["spans", "spans", false]]
  ) {
    const source = FEEDS.get(String(id))?.setup;
    assert(source?.kind === "progress", String(id));
    assertEquals<unknown>([new Set(source.keys), source.by, source.complete], [keys, by, complete]);
  }
});

Deno.test("parseFeed recognizes Dask's event streams by their names", () => {
  assertEquals(FEEDS.get("events"), { op: "feed", setup: { kind: "events" }, interval: 0.5 });
  assertEquals(FEEDS.get("counts"), { op: "feed", setup: { kind: "counts" }, interval: 0.02 });
});

Deno.test("parseFeed explains which functions this scheduler can't run", () => {
  const refusal = (message: RawMessage) => {
    const { setup } = parseFeed(message);
    return setup.kind === "refused" ? setup.reason : "";
  };
  const byFunction = FEEDS.get("function")?.setup;
  assert(byFunction?.kind === "refused");
  assertMatch(byFunction.reason, /runs no Python: .* "prefix" and "spans", not by a function/);
  assertMatch(refusal({ op: "feed" }), /Dask's own progress bars and event streams, and not this function/);
  const list = Uint8Array.of(0x80, 4, 0x5d, 0x2e);
  assertMatch(refusal({ op: "feed", setup: list }), /and not this function/);
});

/** Builds a progress bar's request. Both strings hold opcodes and their data, one byte per character. */
function progressBar(keys: string, module = text("distributed.diagnostics.progressbar")): RawMessage {
  const code = `N${text("keys")}\x85N\x86R`;
  const slots = `}(${text("__module__")}${module}${text("__qualname__")}` +
    `${text("ProgressBar.listen.<locals>.setup")}${text("__closure__")}N(${keys}\x91\x85R\x85u`;
  return { op: "feed", setup: Uint8Array.from(`N${code}\x85RN${slots}\x86b.`, (one) => one.charCodeAt(0)) };
}

function text(value: string): string {
  return `X${String.fromCharCode(value.length & 255, value.length >> 8)}\0\0${value}`;
}

function integer(value: number): string {
  return `M${String.fromCharCode(value & 255, value >> 8)}`;
}

function times(count: number, opcodes: (i: number) => string): string {
  return Array.from({ length: count }, (_, i) => opcodes(i)).join("");
}

Deno.test("parseFeed accepts many keys that share a name, as Python pickles them", () => {
  const { setup } = parseFeed(
    progressBar(`${text("n".repeat(300))}\x940${times(50_000, (i) => `h\0${integer(i)}\x86`)}`),
  );
  assertEquals(setup.kind === "progress" && setup.keys.length, 50_000);
});

Deno.test("parseFeed accepts many keys that are numeric strings, such as dates", () => {
  const keys = Array.from({ length: 2000 }, (_, i) => String(20_000_000 + i));
  const { setup } = parseFeed(progressBar(keys.map(text).join("")));
  assertEquals<unknown>(setup.kind === "progress" && setup.keys, keys);
});

Deno.test("parseFeed does work proportional to the size of a pickle, because observers can send one", async (t) => {
  // Each step makes a tuple or list that contains the previous one twice.
  const tuples = `${text("x")}${"2\x86".repeat(60)}`;
  const lists = `${text("x")}${times(60, () => "q\x000(h\0h\0l")}`;
  const cases = {
    "tuples that share their parts": tuples,
    "keys that share a long name": `${text("n".repeat(9000))}\x940${times(30_000, () => "h\0\x85")}`,
    "numbers, which can collide": times(20_000, integer),
  };
  for (const [name, keys] of Object.entries(cases)) {
    await t.step(name, () => void assertThrows(() => parseFeed(progressBar(keys)), MessageError));
  }
  await t.step("lists that share their parts, as a name", () => {
    assertEquals(parseFeed(progressBar(text("x"), lists)).setup.kind, "refused");
  });
});
