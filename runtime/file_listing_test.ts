import { assertEquals } from "@std/assert";
import { Folder } from "../tests/support/files/files.ts";
import { listFiles } from "./file_listing.ts";

Deno.test("listFiles tells nothing of a path outside one of the limits", async () => {
  using folder = new Folder();
  const [open, secret] = [folder.file("data/a.txt", "abc"), folder.file("data-secret/key", "k")];
  const data = `${folder.path}/data`;
  const seen = async (path: string, ...limits: (string[] | undefined)[]) =>
    (await listFiles({ paths: [path], directory: data, detail: "files" }, undefined, limits)).files?.map((
      [name],
    ) => name);
  assertEquals(await seen("*", [data], undefined), [open]);
  assertEquals(await seen(secret), [secret]);
  for (const path of [secret, "../data-secret", "../*/key", `file://${secret}`, "s3://bucket/key"]) {
    assertEquals(await seen(path, [folder.path], [data]), undefined, path);
  }
});
