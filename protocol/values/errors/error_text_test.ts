import { assertEquals } from "@std/assert";
import { errorText } from "./error_text.ts";

Deno.test("errorText names an error without a message once, and leaves its frames alone", () => {
  const frames = "    at raiseError (main.ts:1:1)";
  for (const stack of [`Error\n${frames}`, frames]) {
    assertEquals(errorText({ name: "Error", message: "", stack }), `Error\n${frames}`);
  }
});
