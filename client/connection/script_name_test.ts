import { assertEquals } from "@std/assert";
import { scriptName } from "./script_name.ts";

Deno.test("scriptName gives a program's file name, and never its code or the secrets in its URL", () => {
  const names = {
    "file:///home/ada/n%C3%A4chtlich%201.ts": "nächtlich 1.ts",
    "file:///tmp/deno-compile-report/100%.ts": "100%.ts",
    "https://ada:secret@example.com/run.ts?token=secret": "run.ts",
    "jsr:@acme/report@1/cli": "jsr:@acme/report@1/cli",
    "file:///home/ada/$deno$repl.mts": "repl",
    "data:text/javascript,const secret = 1 / 2": undefined,
    "": undefined,
  };
  for (const [url, name] of Object.entries(names)) assertEquals(scriptName(url), name, url);
});
