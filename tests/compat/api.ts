/** No export, member, option or field of an earlier version disappears. */

import { assertEquals } from "@std/assert";
import { removedNames } from "./removed_names.ts";
import { BASELINE, FIRST_RELEASE, Version } from "./versions.ts";

for (const revision of [FIRST_RELEASE, BASELINE]) {
  Deno.test(`every public name of ${revision.name} still exists`, async () => {
    const [old, current] = await Promise.all([Version.at(revision), Version.current()]);
    assertEquals(removedNames(old.entries, current.entries), []);
  });
}

/** Compares two packages that consist of one module each. */
async function removedBetween(before: string, after: string): Promise<string[]> {
  const folder = await Deno.makeTempDir();
  try {
    await Deno.writeTextFile(`${folder}/before.ts`, before);
    await Deno.writeTextFile(`${folder}/after.ts`, after);
    return removedNames(
      new Map([[".", `${folder}/before.ts`], ["./extra", `${folder}/before.ts`]]),
      new Map([[".", `${folder}/after.ts`]]),
    );
  } finally {
    await Deno.remove(folder, { recursive: true });
  }
}

Deno.test("removedNames reports each kind of removal, and ignores moved and private members", async () => {
  const before = `
    class Base { moved(): void {} inherited(): void {} }
    interface Options { kept?: number; retries?: number; mode?: "fast" | "safe" }
    export class Client extends Base {
      #secret = 1;
      private helper(): void {}
      hidden(): void {}
      static connect(address: string, options?: Options): void {}
      static create(): void {}
      close(reason?: string): void {}
      info(): Promise<{ workers: Record<string, { name: string; load: number }[]> }> { throw 1; }
      [Symbol.dispose](): void {}
    }
    export class Lock {}
    export class Queue { constructor() {} }
    export type Alias = string;
    export function wait(): void {}`;
  const after = `
    interface Renamed { kept?: number; mode?: "fast"; added?: number }
    export class Client {
      moved(): void {}
      protected hidden(): void {}
      static connect(address: string, options?: Renamed): void {}
      close(): void {}
      info(): Promise<{ workers: Record<string, { name: string }[]> }> { throw 1; }
    }
    class Lock {}
    export type { Lock };
    export class Queue { private constructor() {} }`;
  assertEquals(
    await removedBetween(before, after),
    [
      "./extra",
      ".: Alias",
      ".: Client.[dispose]",
      ".: Client.close(0)",
      '.: Client.connect(1).mode = "safe"',
      ".: Client.connect(1).retries",
      ".: Client.create",
      ".: Client.hidden",
      ".: Client.info().workers[key].load",
      ".: Client.inherited",
      ".: Lock",
      ".: Queue()",
      ".: wait",
    ].sort(),
  );
});
