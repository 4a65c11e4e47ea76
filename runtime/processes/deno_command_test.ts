import { assertEquals, assertStringIncludes } from "@std/assert";
import { runToEnd } from "../../tests/support/processes.ts";

Deno.test({
  name: "spawnCommand clears the linker's variables only where --allow-run is restricted",
  ignore: Deno.build.os === "windows",
  fn: async () => {
    const program = `import { spawnCommand } from "${import.meta.resolve("./deno_command.ts")}";
      await spawnCommand("sh", { args: ["-c", 'echo "[$LD_RUN_PATH$LD_OF_A_MODULE]"'] }).status;`;
    const runWith = (flag: string) =>
      runToEnd({
        command: [Deno.execPath(), "run", flag, `data:text/javascript,${encodeURIComponent(program)}`],
        env: { LD_RUN_PATH: "/a", LD_OF_A_MODULE: "/b" },
      });
    const restricted = await runWith("--allow-run=sh");
    assertEquals(restricted.stdout, "[]\n", restricted.stderr);
    assertStringIncludes(restricted.stderr, "LD_OF_A_MODULE, LD_RUN_PATH: Deno passes such variables only");
    assertEquals((await runWith("--allow-run")).stdout, "[/a/b]\n");
  },
});
