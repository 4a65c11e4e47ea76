/** Python's reader of columns, by itself. Run by `deno task test interop`. */

import { assert, assertEquals } from "@std/assert";
import * as fc from "fast-check";
import { encodeMsgpack, encodePlain } from "../../protocol/msgpack/msgpack.ts";
import { payloadForPython } from "../../protocol/values/python_payloads.ts";
import { serializeValue } from "../../protocol/values/serialize.ts";
import { runToEnd } from "../support/processes.ts";
import { pythonProgram } from "../support/python/python.ts";

const SEED = 20270103;

const leaf = fc.oneof(
  fc.double(),
  fc.integer(),
  fc.nat(255),
  fc.string({ unit: "grapheme" }),
  fc.constantFrom(null, true, false, -0, 2 ** 53 - 1, -(2 ** 53), "", "é", "a😀", "long".repeat(30)),
);
const { tree } = fc.letrec<{ tree: unknown }>((tie) => ({
  tree: fc.oneof(
    { maxDepth: 2 },
    leaf,
    fc.array(tie("tree"), { maxLength: 3 }),
    fc.array(fc.tuple(fc.constantFrom("a", "b", "größe", ""), tie("tree")), { maxLength: 3 })
      .map(Object.fromEntries),
  ),
}));

/** Tables that are too large for a worker to convert, and have more than one block. */
async function tables(): Promise<unknown[]> {
  const samples = await fc.sample(fc.array(tree, { minLength: 1, maxLength: 4 }), {
    seed: SEED,
    numRuns: 40,
  });
  const floats = [0.5, 1, -0, 0, NaN, Infinity, 2 ** 53 - 1, 2 ** 53, -(2 ** 31) - 1];
  const texts = ["", "é", "a😀", "line", "€"];
  return samples.map((some) =>
    Array.from({ length: 4200 }, (_, id) => ({
      id,
      float: floats[id % floats.length],
      text: id % 7 === 0 ? "" : `${texts[(id >> 4) % texts.length]}${id}`,
      any: structuredClone(some[id % some.length]),
    }))
  );
}

for (const [release, variable] of [["current", "DASK_PYTHON"], ["oldest", "DASK_PYTHON_OLDEST"]] as const) {
  Deno.test(`read_columns.py returns the same values as MessagePack, with the ${release} Dask`, async () => {
    const pairs = (await tables()).map((table) => {
      const payload = serializeValue(table);
      const [pickle] = payloadForPython(payload).frames;
      assert(payload.header["serializer"] === "javascript" && pickle !== undefined);
      assert(pickle.length < payload.nbytes + 4096, "it was converted");
      return [pickle, encodePlain(table)];
    });
    const file = await Deno.makeTempFile();
    await using _ = { [Symbol.asyncDispose]: () => Deno.remove(file) };
    await Deno.writeFile(file, encodeMsgpack(pairs));
    const script = new URL("columns.py", import.meta.url).pathname;
    const { stdout, stderr } = await runToEnd({ command: [pythonProgram(variable), script, file] });
    assertEquals(stdout.trim(), String(pairs.length), stderr);
  });
}
