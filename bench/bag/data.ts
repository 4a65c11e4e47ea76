/**
 * Generates the sales that the benchmarks of Bags read. Amounts are multiples of 0.25, so sums are exact in
 * any order.
 */

/** A row of the files. */
export interface Sale {
  readonly id: number;
  readonly city: string;
  readonly amount: number;
  readonly day: string;
  readonly paid: boolean;
}

/** Number of distinct cities. */
export const CITIES = 1000;

/** Average size of a line of NDJSON. */
export const LINE_BYTES = 80;

const DAYS = Array.from(
  { length: 365 },
  (_, day) => new Date(Date.UTC(2026, 0, 1 + day)).toJSON().slice(0, 10),
);

/** Returns the row with this id. */
export function saleOf(id: number): Sale {
  const mixed = Math.imul(id ^ id >>> 15, 0x9e3779b1) >>> 4;
  return {
    id,
    city: `city-${mixed % CITIES}`,
    amount: (mixed >>> 10) % 4000 / 4,
    day: DAYS[id % DAYS.length] as string,
    paid: mixed % 7 > 0,
  };
}

const LINES = {
  ndjson: ({ id, city, amount, day, paid }: Sale) =>
    `{"id":${id},"city":"${city}","amount":${amount},"day":"${day}","paid":${paid}}\n`,
  csv: ({ id, city, amount, day, paid }: Sale) => `${id},${city},${amount},${day},${paid}\n`,
};

/** Writes the first `rows` sales to `stem.ndjson` or `stem.csv`. */
export async function writeSales(stem: string, format: keyof typeof LINES, rows: number): Promise<void> {
  function* blocks(): Generator<Uint8Array> {
    const encoder = new TextEncoder();
    if (format === "csv") yield encoder.encode("id,city,amount,day,paid\n");
    for (let id = 0; id < rows;) {
      let text = "";
      for (const end = Math.min(rows, id + 2000); id < end; id++) text += LINES[format](saleOf(id));
      yield encoder.encode(text);
    }
  }
  await Deno.writeFile(`${stem}.${format}`, ReadableStream.from(blocks()));
}
