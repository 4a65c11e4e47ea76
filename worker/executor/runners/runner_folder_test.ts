import { assertEquals, assertThrows } from "@std/assert";
import { makeWorkFolder } from "../../../runtime/memory/scratch_directory.ts";
import { RunnerFolder } from "./runner_folder.ts";

Deno.test("RunnerFolder takes reports only of numbered files in its own folder, and none from a sandbox", () => {
  using stack = new DisposableStack();
  const directory = stack.adopt(Deno.makeTempDirSync(), (path) => Deno.removeSync(path, { recursive: true }));
  const disk = { directory, maxBytes: null, adoptsFiles: true };
  const [trusted, sandbox, linked] = [true, false, true].map((is) => new RunnerFolder(disk, is)) as [
    RunnerFolder,
    RunnerFolder,
    RunnerFolder,
  ];
  const { path } = stack.use(makeWorkFolder(directory, trusted.disk.folderName));
  stack.use(makeWorkFolder(directory, sandbox.disk.folderName));
  Deno.symlinkSync(path, `${directory}/dask-scratch-space/${linked.disk.folderName}`, { type: "dir" });

  const report = "[[7,0,5,1]]";
  assertEquals(trusted.framesOf(report).map(({ file }) => file.path), [`${path}/7`]);
  for (const other of [sandbox, linked]) assertThrows(() => other.framesOf(report), TypeError, "no folder");
  for (const bad of ['[["../other",0,5,1]]', "[[-1,0,5,1]]", "[[7,0.5,5,1]]", "[[7,0,5,1,[3]]]"]) {
    assertThrows(() => trusted.framesOf(bad), TypeError, "invalid");
  }
});
