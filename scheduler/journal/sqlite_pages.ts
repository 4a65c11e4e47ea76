/**
 * Finds the bytes of an SQLite database that have no meaning, and may hold copies of deleted rows. Source:
 * https://www.sqlite.org/fileformat2.html, sections 1.5 to 1.8. The database must be free of damage.
 */

/** Bytes of a page. It is SQLite's default, with which all journals are created. */
export const PAGE_BYTES = 4096;

/** Number of pages in a section: a pointer map, and the pages whose types it lists. */
const SECTION_PAGES = Math.floor(PAGE_BYTES / 5) + 1;

/** Types of pages in a pointer map. */
const [ROOT, FREE, BRANCH] = [1, 2, 5];

/** Types of b-tree pages, in their first byte. */
const [INDEX_INTERIOR, TABLE_INTERIOR, TABLE_LEAF] = [2, 5, 13];

/** Bytes of a row in one overflow page, which begins with the number of the next. */
const OVERFLOW_BYTES = PAGE_BYTES - 4;

/** Bytes of an overflowing row that its b-tree page has at least. */
const LOCAL_MIN = Math.floor((PAGE_BYTES - 12) * 32 / 255) - 23;

/** Returns a page by its number, which starts at 1. */
export type ReadPage = (number: number) => DataView;

/** A part of a page. */
export type PageRange = readonly [page: number, start: number, end: number];

/** Returns the number of sections; 0 if another program has rewritten the database with other settings. */
export function sectionCount(read: ReadPage): number {
  const header = read(1);
  const isUsual = header.getUint16(16) === PAGE_BYTES && header.getUint8(20) === 0 &&
    header.getUint32(52) > 0;
  return isUsual ? Math.ceil((header.getUint32(28) - 1) / SECTION_PAGES) : 0;
}

/** Yields the unused ranges of the pages of one section, and of the overflow pages of their rows. */
export function* unusedRanges(read: ReadPage, section: number): Generator<PageRange> {
  const header = read(1);
  const trunks = new Set<number>();
  for (let page = header.getUint32(32); page !== 0 && !trunks.has(page); page = read(page).getUint32(0)) {
    trunks.add(page);
  }
  const first = 2 + section * SECTION_PAGES;
  const map = read(first);
  const last = Math.min(first + SECTION_PAGES - 1, header.getUint32(28));
  for (let page = first + 1; page <= last; page++) {
    const type = map.getUint8(5 * (page - first - 1));
    if (type === ROOT || type === BRANCH) yield* unusedOfTree(read, page);
    // A trunk of the free list begins with the numbers of other free pages.
    else if (type === FREE) yield [page, trunks.has(page) ? 8 + 4 * read(page).getUint32(4) : 0, PAGE_BYTES];
  }
}

/** Yields the gap and the free blocks of a b-tree page, and the ends of its rows' last overflow pages. */
function* unusedOfTree(read: ReadPage, page: number): Generator<PageRange> {
  const view = read(page);
  const [type, cells] = [view.getUint8(0), view.getUint16(3)];
  const pointers = type === INDEX_INTERIOR || type === TABLE_INTERIOR ? 12 : 8;
  yield [page, pointers + 2 * cells, view.getUint16(5)];
  for (let block = view.getUint16(1), before = 0; block > before; block = view.getUint16(before = block)) {
    yield [page, block + 4, block + view.getUint16(block + 2)];
  }
  if (type === TABLE_INTERIOR) return;
  const localMax = type === TABLE_LEAF ? PAGE_BYTES - 35 : Math.floor((PAGE_BYTES - 12) * 64 / 255) - 23;
  for (let cell = 0; cell < cells; cell++) {
    const [bytes, next] = varint(
      view,
      view.getUint16(pointers + 2 * cell) + (type === INDEX_INTERIOR ? 4 : 0),
    );
    const rest = (bytes - LOCAL_MIN) % OVERFLOW_BYTES;
    // If the rest fits into the b-tree page, all overflow pages are full.
    if (bytes <= localMax || LOCAL_MIN + rest <= localMax) continue;
    const start = type === TABLE_LEAF ? varint(view, next)[1] : next;
    let last = view.getUint32(start + LOCAL_MIN);
    for (let left = bytes - LOCAL_MIN; left > rest; left -= OVERFLOW_BYTES) last = read(last).getUint32(0);
    yield [last, 4 + rest, PAGE_BYTES];
  }
}

/** Returns the number at `offset`, which must be below 2^53, and the offset after it. */
function varint(view: DataView, offset: number): [value: number, next: number] {
  for (let value = 0;;) {
    const byte = view.getUint8(offset++);
    value = value * 128 + (byte & 127);
    if (byte < 128) return [value, offset];
  }
}
