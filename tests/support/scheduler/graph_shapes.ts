/** Random shapes of graphs, for tests of their order. */

import * as fc from "fast-check";

/** For each task, the numbers of the tasks before it whose results it takes. */
export type GraphShape = readonly (readonly number[])[];

/** Up to 120 tasks with up to four inputs, of which some are the same. */
export const GRAPH_SHAPES: fc.Arbitrary<GraphShape> = fc
  .array(fc.array(fc.nat(), { maxLength: 4 }), { maxLength: 120, size: "max" })
  .map((graph) => graph.map((inputs, i) => i === 0 ? [] : inputs.map((input) => input % i)));
