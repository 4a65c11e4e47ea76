import { assertEquals, assertThrows } from "@std/assert";
import { files } from "./files.ts";
import { systemFaultOf } from "./system_errors.ts";

Deno.test("systemFaultOf treats system errors as transient, but not invalid paths", () => {
  const faultAt = (path: string) => systemFaultOf(assertThrows(() => files.readTextSync(path)));
  assertEquals(faultAt(`${import.meta.filename}.absent`), "absent");
  if (Deno.build.os !== "windows") assertEquals(faultAt(`${import.meta.filename}/below`), "no file");
  assertEquals(systemFaultOf(new Error("Stale file handle (os error 116)")), "transient");
  assertEquals(systemFaultOf(new Deno.errors.PermissionDenied("Denied (os error 13)")), "denied");
  assertEquals(systemFaultOf(new Error("its content has changed")), undefined);
});
