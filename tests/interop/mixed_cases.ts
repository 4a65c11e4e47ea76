/** The expected output of `mixed.py`, with either scheduler. */

/** Results of the functions of JavaScript that it runs, and of the tasks beside them. */
export const OF_JAVASCRIPT = {
  add: 3,
  of_python: 3,
  nested: 4,
  array: "Float64Array3",
  literals: ["Float64Array", 2, 2, Date.UTC(2026, 0, 2), 0.5],
  keyed: [3, [1, 2, 3], 3],
  digits: [["sum", 3], ["2024", 7], [null, 8]],
  marked: true,
  sentinels: [0, 1, 2, 3],
  of_chunk: 5,
  span: true,
  back: 30,
  map: [2, 4, 6],
  thrown: "ValueError: RangeError: no 5",
};
