/** A file whose read hangs, as on a network drive that is out. It needs named pipes, which Windows lacks. */

/** A file in a temporary folder of its own. */
export class HangingFile implements AsyncDisposable {
  /** Where it is. */
  readonly path: string;
  readonly #folder = Deno.makeTempDirSync();
  readonly #text: string;

  /** Writes an ordinary file. */
  constructor(text: string) {
    this.path = `${this.#folder}/file`;
    this.#text = text;
    Deno.writeTextFileSync(this.path, text);
  }

  /** Has the read that `begin` starts hang while `meanwhile` runs. Resolves when both have ended. */
  async hang(begin: () => Promise<unknown>, meanwhile: () => PromiseLike<void>): Promise<void> {
    const kept = `${this.path}.kept`;
    await Deno.rename(this.path, kept);
    await new Deno.Command("mkfifo", { args: [this.path] }).output();
    const reading = begin();
    {
      using pipe = await Deno.open(this.path, { write: true }); // opens when the reader has
      await meanwhile();
      await Deno.rename(kept, this.path); // for further reads
      await pipe.write(new TextEncoder().encode(this.#text));
    }
    await reading;
  }

  /** Removes it. */
  async [Symbol.asyncDispose](): Promise<void> {
    await Deno.remove(this.#folder, { recursive: true });
  }
}
