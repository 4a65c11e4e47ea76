/** JSON output for `status --json` and dump files. */

/**
 * Serializes a value as ASCII-only JSON, so that names chosen by peers can't inject terminal escape
 * sequences. Bigints, bytes, maps and sets become their closest JSON type.
 */
export function asciiJson(value: unknown): string {
  const json = JSON.stringify(value, plain, 1);
  const code = (char: string) => `\\u${char.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return `${json.replaceAll(/[^\n -~]/g, code)}\n`;
}

function plain(_name: string, value: unknown): unknown {
  if (typeof value === "bigint") return Number(value);
  if (value instanceof Uint8Array) return value.toBase64();
  if (value instanceof Map) {
    return Object.fromEntries(Array.from(value, ([key, item]) => [
      typeof key === "string" ? key : JSON.stringify(key),
      item,
    ]));
  }
  return value instanceof Set ? [...value] : value;
}
