/**
 * Two CAs, the cluster's and a foreign one, each with a certificate and key in files. For tests that a
 * foreign peer is refused.
 */

import { TestCa, type TestPair } from "./pki.ts";

/** The files; disposing of them removes them. */
export class TwoCas implements AsyncDisposable {
  /** Where they are. */
  readonly folder: string;
  /** The cluster's CA. */
  readonly ours: TestCa;
  /** Another one. */
  readonly other: TestCa;

  private constructor(folder: string, ours: TestCa, other: TestCa) {
    this.folder = folder;
    this.ours = ours;
    this.other = other;
  }

  /** Makes them: `ours-ca`, `ours-cert` and `ours-key`, and the same of `other`. */
  static async make(): Promise<TwoCas> {
    const [ours, other] = [await TestCa.make(), await TestCa.make("other-ca")];
    const files = new TwoCas(await Deno.makeTempDir({ prefix: "dask-switches-" }), ours, other);
    await files.#write("ours", ours, await ours.issue("role"));
    await files.#write("other", other, await other.issue("stranger"));
    return files;
  }

  async #write(name: string, ca: TestCa, { cert, key }: TestPair): Promise<void> {
    await Deno.writeTextFile(this.path(`${name}-ca`), ca.pem);
    await Deno.writeTextFile(this.path(`${name}-cert`), cert);
    await Deno.writeTextFile(this.path(`${name}-key`), key);
  }

  /** Path of a file. */
  path(name: string): string {
    return `${this.folder}/${name}.pem`;
  }

  /** Flags of a role with our pair. */
  get tls(): readonly string[] {
    return this.flags("ca", "cert", "key");
  }

  /** Some of these flags. */
  flags(...names: readonly ("ca" | "cert" | "key")[]): readonly string[] {
    return names.flatMap((name) => [
      `--tls-${name}${name === "ca" ? "-file" : ""}`,
      this.path(`ours-${name}`),
    ]);
  }

  /** Removes the files. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.folder, { recursive: true });
  }
}
