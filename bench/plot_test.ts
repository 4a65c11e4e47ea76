import { assertEquals, assertMatch } from "@std/assert";
import { plotted } from "./plot.ts";

Deno.test("A plot's axes extend to the surrounding powers of ten", () => {
  const lines = [{ name: "a < b", points: [[10, 20], [1000, 100]] as const }];
  const svg = plotted({ title: "Title", x: "tasks", y: "rate", lines });
  assertMatch(svg, /a &lt; b/);
  assertMatch(svg, /points="80\.0,228\.7 620\.0,40\.0"/);
  assertEquals([...svg.matchAll(/>(10|100|1K)</g)].map(([, tick]) => tick), ["10", "100", "1K", "10", "100"]);
});
