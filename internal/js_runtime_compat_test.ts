import { assertEquals, assertThrows } from "@std/assert";
import { runtime } from "./js_runtime_compat.ts";

Deno.test("runtime.faultOf treats system errors as transient, but not invalid paths", () => {
  const faultAt = (path: string) => runtime.faultOf(assertThrows(() => runtime.readTextSync(path)));
  assertEquals(faultAt(`${import.meta.filename}.absent`), "absent");
  if (Deno.build.os !== "windows") assertEquals(faultAt(`${import.meta.filename}/below`), "no file");
  assertEquals(runtime.faultOf(new Error("Stale file handle (os error 116)")), "passing");
  assertEquals(runtime.faultOf(new Deno.errors.PermissionDenied("Denied (os error 13)")), "denied");
  assertEquals(runtime.faultOf(new Error("its content has changed")), undefined);
});
