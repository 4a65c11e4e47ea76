import { assert, assertEquals } from "@std/assert";
import { runToEnd } from "../../tests/support/processes.ts";

/** Flags that a process with `permissions` passes on. */
async function passedOn(permissions: readonly string[], options: string): Promise<string> {
  const file = await Deno.makeTempFile({ suffix: ".ts" });
  const module = new URL("./permission_flags.ts", import.meta.url).href;
  await Deno.writeTextFile(
    file,
    `import { childFlags } from "${module}";
     console.log(await childFlags(${options}).then((flags) => flags.join(" "), (error) => error.message));`,
  );
  const { stdout, stderr } = await runToEnd({
    command: [Deno.execPath(), "run", "--no-prompt", ...permissions, file],
  });
  await Deno.remove(file);
  assertEquals(stderr, "");
  return stdout.trim();
}

Deno.test("childFlags passes on unrestricted permissions, and those that the user names", async () => {
  const wanted = `{ needed: ["net", "read"], withheld: ["run"] }`;
  const limited = ["--allow-net", "--allow-read=/data", "--allow-run", "--allow-ffi"];
  const cases: readonly (readonly [readonly string[], string, string])[] = [
    [["--allow-net", "--allow-read", "--allow-run"], wanted, "--allow-read --allow-net"],
    [["--allow-all"], wanted, "--allow-all"],
    [["--allow-all"], `{ needed: ["net"], unlessAll: ["--allow-run=deno"] }`, "--allow-all"],
    [
      ["-RWNES", "--allow-run", "--allow-ffi", "--allow-import=jsr.io"],
      `{ needed: ["net"], withheld: ["run"], unlessAll: ["--allow-run=deno"] }`,
      "--allow-read --allow-write --allow-net --allow-env --allow-sys --allow-ffi --allow-run=deno",
    ],
    [
      ["--allow-all"],
      `{ needed: ["net"], given: ["--allow-net=h"] }`,
      [
        "--allow-read --allow-write --allow-env --allow-sys --allow-run --allow-ffi --allow-net=h",
      ].join(),
    ],
    [
      ["--allow-net", "--allow-read", "--allow-sys=systemMemoryInfo,cpus", "--allow-write=/spill,/else"],
      `{ needed: ["net"], known: [
        { name: "write", path: "/spill" },
        { name: "write", path: "/other" },
        { name: "sys", kind: "systemMemoryInfo" },
        { name: "sys", kind: "networkInterfaces" },
      ] }`,
      "--allow-read --allow-net --allow-write=/spill --allow-sys=systemMemoryInfo",
    ],
    [
      limited,
      `{ needed: ["net", "read"], given: ["--allow-read=/data", "--v8-flags=--x"] }`,
      "--allow-net --allow-run --allow-ffi --allow-read=/data --v8-flags=--x",
    ],
  ];
  for (const [permissions, options, flags] of cases) {
    assertEquals(await passedOn(permissions, options), flags);
  }
  const refusal = await passedOn(limited, wanted);
  assert(refusal.startsWith("A child process needs --allow-read, which"), refusal);
  const denied = await passedOn(["--allow-net", "--allow-read", "--deny-read=/etc"], wanted);
  assert(denied.startsWith("A child process needs --allow-read, which"), denied);
  assert(denied.includes('"denoFlags"'), denied);
});
