import { assertEquals } from "@std/assert";
import { fileURLToPath } from "node:url";
import { runToEnd } from "../../tests/support/processes.ts";

Deno.test("runProgram exits quietly if its output pipe is closed, as by head", {
  ignore: Deno.build.os === "windows",
}, async () => {
  const run = new URL("run_as_process.ts", import.meta.url).href;
  const code = `import { printText, runProgram } from "${run}";
    await runProgram("client", () => { while (true) printText("a line\\n".repeat(1000)); });`;
  const program = `data:text/javascript,${encodeURIComponent(code)}`;
  const config = fileURLToPath(new URL("../../deno.json", import.meta.url));
  const shell = `set -o pipefail; "$0" run --config '${config}' --allow-read '${program}' | head -n 1`;
  const { code: ended, stdout, stderr } = await runToEnd({ command: ["bash", "-c", shell, Deno.execPath()] });
  assertEquals([ended, stdout, stderr], [0, "a line\n", ""]);
});
