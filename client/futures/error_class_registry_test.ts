import { assertEquals } from "@std/assert";
import { runToEnd } from "../../tests/support/processes.ts";

Deno.test("CLIENT_ERRORS.classOf finds no class for an unknown name, even without WebAssembly", async () => {
  const program = `import { CLIENT_ERRORS } from ${
    JSON.stringify(import.meta.resolve("./error_class_registry.ts"))
  };
    console.log(typeof WebAssembly, CLIENT_ERRORS.classOf({ name: "Unknown" }));`;
  const { stdout } = await runToEnd({ command: [Deno.execPath(), "eval", "--v8-flags=--jitless", program] });
  assertEquals(stdout.trim(), "undefined undefined");
});
