import { assertEquals } from "@std/assert";
import { files } from "./files.ts";

Deno.test("files.writeText makes a file private, also one that others could read", {
  ignore: Deno.build.os === "windows",
}, async () => {
  const path = await Deno.makeTempFile();
  try {
    await Deno.writeTextFile(path, "an older, longer text");
    await Deno.chmod(path, 0o644);
    await files.writeText(path, "secret");
    assertEquals(
      [await Deno.readTextFile(path), Number(Deno.statSync(path).mode) & 0o777],
      ["secret", 0o600],
    );
  } finally {
    await Deno.remove(path);
  }
});
