import { assertEquals } from "@std/assert";
import { Buffer } from "node:buffer";
import { DatabaseSync } from "node:sqlite";
import { Random } from "../../internal/random.ts";
import { Folder } from "../../tests/support/files/files.ts";
import { SqliteDatabase } from "./sqlite_database.ts";
import type { RowChange } from "./store.ts";

/** Returns a row whose value repeats its number. A few keys are too long for a page of the index. */
function row(number: number, bytes: number | null): RowChange {
  const key = `${number}`.padEnd(number % 50 === 0 ? 1500 : 0, "_");
  return { kind: "task", key, value: bytes === null ? null : Buffer.alloc(bytes, `<${number}>`) };
}

/** Returns the numbers of the rows of which something is in a journal's files. */
function numbersIn(path: string): Set<number> {
  const text = Buffer.concat([path, `${path}-journal`].map((file) => Deno.readFileSync(file))).toString(
    "latin1",
  );
  // Three repetitions, because binary fields may look like one.
  return new Set(text.matchAll(/<(\d+)>(?:<\1>){2,}/g).map(([, number]) => Number(number)));
}

for (const most of [300, 5000, 40_000]) {
  Deno.test(`SqliteDatabase erases deleted rows of up to ${most} bytes, and keeps the others`, () => {
    using folder = new Folder();
    const path = folder.file("journal", "");
    const [database, random, live] = [new SqliteDatabase("test", path), new Random(most), new Set<number>()];
    try {
      for (let round = 0, next = 0; round < 40; round++) {
        const changes = Array.from({ length: most > 5000 ? 10 : 60 }, () => {
          if (live.size === 0 || random.chance(round % 20 < 10 ? 0.75 : 0.3)) {
            live.add(next);
            return row(next++, 40 + random.below(most));
          }
          const number = random.pick([...live]);
          live.delete(number);
          return row(number, null);
        });
        database.commit(changes);
        if (random.chance(0.3)) continue;
        while (database.isErasing) database.eraseSome();
        assertEquals(numbersIn(path).difference(live), new Set(), `round ${round}`);
        assertEquals(database.read().length, live.size); // also checks SQLite's structures and the checksums
      }
    } finally {
      database.close();
    }
  });
}

Deno.test("SqliteDatabase erases what an earlier release or a crash has left, in a large file too", () => {
  using folder = new Folder();
  const path = folder.file("journal", "");
  const first = new SqliteDatabase("test", path);
  first.commit(Array.from({ length: 1200 }, (_, number) => row(number, 9000)));
  first.close();
  const other = new DatabaseSync(path);
  other.exec(`PRAGMA journal_mode = PERSIST; DELETE FROM facts WHERE rowid % 10 != 2;
    UPDATE summary SET count = 120, crc_sum = (SELECT sum(crc) % 4294967296 FROM facts)`);
  other.close();
  for (const _ of ["erases", "finds no damage"]) {
    const database = new SqliteDatabase("test", path);
    const live = new Set(database.read().map(({ key }) => parseInt(key)));
    database.close();
    assertEquals([live.size, numbersIn(path).difference(live)], [120, new Set()]);
  }
});
