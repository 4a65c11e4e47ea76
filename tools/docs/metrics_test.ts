import { assertEquals } from "@std/assert";
import { metricsPage, shapesIn } from "./metrics.ts";

const TEXT = `# HELP dask_x Number of "x"
# TYPE dask_x gauge
dask_x{state="a",name="b"} 1
# HELP dask_y_total y
# TYPE dask_y_total counter
dask_y_total 2
`;

Deno.test("shapesIn reads names, types and labels", () => {
  assertEquals(
    [...shapesIn(TEXT)],
    [
      ["dask_x", { type: "gauge", help: 'Number of "x"', labels: ["state", "name"] }],
      ["dask_y_total", { type: "counter", help: "y", labels: [] }],
    ],
  );
});

Deno.test("metricsPage reports missing or different metrics that have no note", () => {
  const dask = shapesIn(TEXT);
  assertEquals(metricsPage("1", dask, dask)[1], []);
  assertEquals(metricsPage("1", dask, shapesIn(TEXT.replace("state=", "kind=")))[1], [
    'dask_x: gauge by "state,name" in Dask, gauge by "kind,name" here',
  ]);
  assertEquals(metricsPage("1", dask, new Map())[1].length, 2);
});
