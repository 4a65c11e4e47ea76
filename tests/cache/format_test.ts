/**
 * The stored format of caches. The files in `testdata/` were written by format 1 with encoding 1. Never write
 * them again: if one reads differently, raise a version in `runtime/cache/entry_format.ts`.
 */

import { assert, assertEquals, assertThrows } from "@std/assert";
import { fileURLToPath } from "node:url";
import { deserializeValue, serializeValue } from "../../protocol/values/serialize.ts";
import { CacheFolder } from "../../runtime/cache/cache_folder.ts";
import { DamagedEntryError, decodeEntry, entryFile } from "../../runtime/cache/entry_format.ts";

const GOLDEN = fileURLToPath(new URL("testdata", import.meta.url));
const HASH = "0123456789abcdef".repeat(2);
const VALUES: Readonly<Record<string, unknown>> = {
  plain: { text: "é😀", numbers: [1, -2.5, 2 ** 40], yes: true, none: null },
  undefined: undefined,
  bytes: Uint8Array.of(0, 255),
  array: Float64Array.of(1.5, -0, NaN),
  columns: Array.from({ length: 300 }, (_, id) => ({ id, city: `c${id % 3}`, amount: id / 4 })),
  clone: new Map<unknown, unknown>([
    [1n, new Set([new Date(86_400_000)])],
    [/a/g, new URL("https://a.test/")],
  ]),
  buffers: { large: new Uint8Array(70_000).fill(7), small: Int16Array.of(-1) },
};

Deno.test("CacheFolder reads the golden files", async () => {
  const cache = new CacheFolder(GOLDEN);
  for (const [name, value] of Object.entries(VALUES)) {
    const payload = await cache.read(`${name}-${HASH}`, (warning) => assert(false, warning));
    assert(payload !== undefined, name);
    assertEquals(deserializeValue(payload), value, name);
  }
});

Deno.test("decodeEntry refuses every truncation, and every changed byte", () => {
  const key = `plain-${HASH}`;
  const bytes = Deno.readFileSync(`${GOLDEN}/${entryFile(key)}`);
  for (const [i, byte] of bytes.entries()) {
    assertThrows(() => decodeEntry(key, bytes.subarray(0, i)), DamagedEntryError);
    assertThrows(() => decodeEntry(key, bytes.with(i, byte ^ 1)), DamagedEntryError);
  }
});

Deno.test("CacheFolder has a whole entry after concurrent writes, and ignores other versions", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const [cache, key] = [new CacheFolder(folder), `f-${HASH}`];
    const read = () => cache.read(key, (warning) => assert(false, warning));
    await Deno.writeTextFile(`${folder}/${key}.2.1.dask`, "of a later release");
    assertEquals(await read(), undefined);
    const values = [1, 2, 3, 4].map((n) => new Uint8Array(n * 300_000).fill(n));
    await Promise.all(values.map((value) => cache.write(key, serializeValue(value)).then(read)));
    const stored = deserializeValue(await read() as never) as Uint8Array;
    assert(stored.every((n) => n === stored.length / 300_000));
    assertEquals(await cache.clear(), 2);
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});

Deno.test("CacheFolder takes an entry that a power failure has emptied or zeroed for a miss", async () => {
  const folder = await Deno.makeTempDir();
  try {
    const [cache, key] = [new CacheFolder(`${folder}/new`), `f-${HASH}`];
    const path = `${folder}/new/${entryFile(key)}`;
    for (const tear of [() => new Uint8Array(), (bytes: Uint8Array) => bytes.fill(0, 4096, 8192)]) {
      await cache.write(key, serializeValue(new Uint8Array(20_000).fill(1)));
      await Deno.writeFile(path, tear(await Deno.readFile(path)));
      const warnings: string[] = [];
      assertEquals(await cache.read(key, (warning) => warnings.push(warning)), undefined);
      assertEquals([warnings.length, await cache.has(key)], [1, false]);
    }
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
});
