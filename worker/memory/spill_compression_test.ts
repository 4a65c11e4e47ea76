import { assert, assertEquals, assertRejects } from "@std/assert";
import { bytesPayload } from "../../protocol/values/serialize.ts";
import { compressForDisk } from "./spill_compression.ts";
import { SpillFolder } from "./spill_folder.ts";

const floats = (make: (i: number) => number) =>
  new Uint8Array(Float64Array.from({ length: 50_000 }, (_, i) => make(i)).buffer);

const DENSE = floats((i) => 0.3 + i / 7);

Deno.test("compressForDisk skips slowly compressing data with auto, but not with lz4", () => {
  const log = Array.from({ length: 5000 }, (_, i) => `12:00 INFO request ${i} was served from the cache\n`);
  const slices = [DENSE, floats((i) => i % 30 === 0 ? i : 0), new TextEncoder().encode(log.join(""))];
  const compressed = (["auto", "lz4", null] as const)
    .map((compression) => slices.map((slice) => compressForDisk(slice, compression) !== undefined));
  assertEquals(compressed, [[false, true, true], [true, true, true], [false, false, false]]);
});

Deno.test("SpillFolder with auto compresses everything compressible once a write has failed", async () => {
  const parent = await Deno.makeTempDir();
  await using _ = { [Symbol.asyncDispose]: () => Deno.remove(parent, { recursive: true }) };
  await using folder = new SpillFolder(parent, "auto");
  const write = () => folder.write([bytesPayload(DENSE)]);
  const [whole] = await write();
  assertEquals(folder.nbytes, DENSE.length);
  await Deno.writeTextFile(`${folder.path}/1`, ""); // blocks the name of the next file
  await assertRejects(write);
  const [shrunk] = await write();
  assert(folder.nbytes < 1.7 * DENSE.length);
  for (const spilled of [whole, shrunk]) assertEquals((await spilled?.read())?.frames, [DENSE]);
});
