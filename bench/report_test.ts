import { assert, assertEquals, assertMatch, assertRejects } from "@std/assert";
import { type Measured, quantile, replaceSection, type Sizes, table } from "./report.ts";

const sizes: Sizes = {
  rounds: 3,
  tasks: 1000,
  leaves: 8,
  submits: 3,
  calls: 3,
  nbytes: 2 ** 20,
  transfers: 1,
};

/** Measurements of a cluster that is slower by `factor`. */
function measured(factor: number): Measured {
  const seconds = [4, 1, 2].map((s) => s * factor);
  return Object.fromEntries(
    ["mapGather", "tree", "rpc"].map((name) => [name, seconds]),
  );
}

Deno.test("quantile returns the median by default, and other quantiles on request", () => {
  assertEquals(quantile([3, 1, 2]), 2);
  assertEquals(quantile(Array.from({ length: 100 }, (_, i) => i), 0.99), 99);
  assertEquals(quantile([7], 0.99), 7);
  assert(Number.isNaN(quantile([])));
});

Deno.test("table shows rates, times, speed-ups and the cost of TLS", () => {
  const bare = { rpc: [0.5], thread: [0.00005] };
  const runs = {
    python: { tcp: [measured(8)], tls: [measured(10)] },
    deno: { tcp: [measured(1), measured(1), measured(99)], tls: [measured(1.25)] },
    bare: { tcp: [bare], tls: [bare] },
  };
  const lines = table(runs, sizes).split("\n");
  const line = (start: string) => lines.find((one) => one.startsWith(`| ${start}`)) ?? "";
  assertEquals(
    line("map + gather of 1,000 tasks, new cluster | tls"),
    "| map + gather of 1,000 tasks, new cluster | tls | 25.0 tasks/s | 200 tasks/s | 8.0× | 25 % |  |",
  );
  assertMatch(line("RPC round trip, median | tcp"), /16,000 ms \| 2,000 ms \| 8\.0× \| {2}\| 500 ms \|$/);
  assertMatch(line("RPC round trip, median | tls"), /20,000 ms \| 2,500 ms \| 8\.0× \| 25 % \| 500 ms \|$/);
  assertMatch(lines.at(-1) ?? "", /a thread and back took 0\.05 ms\.$/);
});

Deno.test("replaceSection replaces only the text between its markers, wraps it, and requires both markers", async () => {
  const path = await Deno.makeTempFile();
  const file = new URL(`file://${path}`);
  try {
    await Deno.writeTextFile(path, "before\n<!-- a: begin -->\nold\n<!-- a: end -->\nafter\n");
    await replaceSection(file, "a", "new");
    const [row, long] = [`| ${"cell ".repeat(30)}|`, "word ".repeat(30).trimEnd()];
    await replaceSection(file, "a", `${long}\n${row}`);
    assertEquals(
      await Deno.readTextFile(path),
      `before\n<!-- a: begin -->\n${long.slice(0, 109)}\n${
        long.slice(110)
      }\n${row}\n<!-- a: end -->\nafter\n`,
    );
    await assertRejects(() => replaceSection(file, "b", "new"), Error, "<!-- b: begin -->");
  } finally {
    await Deno.remove(path);
  }
});
