/** Matches a glob against a path, one name at a time, so that a search enters only folders that can match. */

/** The characters that make a name a glob. */
export const WILDCARD = /[*?[{]/;

/** What one name must be. `"**"` stands for any number of names that are not hidden. */
type Part = RegExp | "**";

/** What remains of a glob after some names of a path. */
export class Pattern {
  readonly #parts: readonly Part[];
  /** The indexes of the parts that the next name may match, in ascending order. */
  readonly #next: readonly number[];

  /** Returns the pattern of a glob's parts. Each part also matches the name that is spelled like it. */
  static of(globs: readonly string[]): Pattern {
    return new Pattern(globs.map(partOf), [0]);
  }

  private constructor(parts: readonly Part[], next: readonly number[]) {
    const all = new Set(next);
    for (const index of all) if (parts[index] === "**") all.add(index + 1);
    this.#parts = parts;
    this.#next = [...all].sort((a, b) => a - b);
  }

  /** Whether the names so far match the whole glob. */
  get isMatched(): boolean {
    return this.#next.includes(this.#parts.length);
  }

  /** Whether more names can follow. */
  get isOpen(): boolean {
    return this.#next.some((index) => index < this.#parts.length);
  }

  /** Whether a file can match that is not directly in the current folder. */
  get isDeep(): boolean {
    return this.#next.some((index) => index < this.#parts.length - 1 || this.#parts[index] === "**");
  }

  /** Equal for remainders of one glob that match the same paths. */
  get state(): string {
    return this.#next.join();
  }

  /** Returns what remains after one more name. */
  after(name: string): Pattern {
    const next = this.#next.flatMap((index) => {
      const part = this.#parts[index];
      if (part === "**") return /^[^._]/.test(name) ? index : [];
      return part?.test(name) ? index + 1 : [];
    });
    return new Pattern(this.#parts, next);
  }

  /** Whether a path with slashes matches what remains. */
  matches(path: string): boolean {
    return path.split("/").reduce<Pattern>((rest, name) => rest.after(name), this).isMatched;
  }
}

/** Returns a glob that matches only `name`. */
export function escapeGlob(name: string): string {
  return name.replace(/[*?[{]/g, "[$&]");
}

function partOf(glob: string): Part {
  if (glob === "**") return glob;
  const literal = glob.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
  const wild = `${/^[*?]/.test(glob) ? "(?![._])" : ""}${translate(glob)}`;
  try {
    return new RegExp(`^(?:${literal}|${wild})$`, "su");
  } catch {
    return new RegExp(`^${literal}$`, "su"); // "[2024-01]" is no valid range of characters
  }
}

function translate(glob: string): string {
  return glob.replace(/\*+|\[!?[^\]]+\]|\{[^{}]*\}|[\\^$.+?()[\]{}|]/g, (token) => {
    if (token.startsWith("*")) return ".*";
    if (token === "?") return ".";
    if (token.length === 1) return `\\${token}`;
    if (token.startsWith("{")) return `(?:${token.slice(1, -1).split(",").map(translate).join("|")})`;
    return token.replaceAll("\\", "\\\\").replace(/^\[!/, "[^");
  });
}
