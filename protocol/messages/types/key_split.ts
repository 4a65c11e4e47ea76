/** Computes the prefix and the group of a task key (`dask/utils.py`, `key_split`). */

const ALPHABETIC = /^\p{L}+$/u;
const STARTS_ALPHABETIC = /^\p{L}/u;
const STARTS_HEXADECIMAL = /^[a-f]/; // like Dask, checks only the first character
const TOKEN = /^[a-f0-9]{32}$/;

/**
 * Returns the prefix of a key: `"inc"` for `"inc-1f3a-17"`, `"add-all"` for `"add-all-2"`, `"x"` for
 * `"('x-2', 1)"`, and `"data"` for a bare token.
 */
export function keySplit(key: string): string {
  const words = key.split("-");
  const first = words[0] ?? "";
  if (first === "") return "Other";
  let result = STARTS_ALPHABETIC.test(first) ? first : strip(first.split(",")[0] ?? "", "_'()\"");
  for (let i = 1; i < words.length; i++) {
    const word = words[i] ?? "";
    if (!ALPHABETIC.test(word) || (word.length === 8 && STARTS_HEXADECIMAL.test(word))) break;
    result += `-${word}`;
  }
  if (TOKEN.test(result)) return "data";
  if (result.startsWith("<")) {
    result = strip(result, "<>").split(/\s+/)[0]?.split(".").at(-1) ?? result;
  }
  return result;
}

/**
 * Returns the name of the task group that a key belongs to (`dask/utils.py`, `key_split_group`). For a tuple
 * key such as `"('x-2', 1)"` that is its first element, `"x-2"`. For other keys it is the result of
 * {@linkcode keySplit}.
 */
export function keySplitGroup(key: string): string {
  return key.startsWith("(") ? strip(key.split(",")[0] ?? "", "()\"'") : keySplit(key);
}

/** Length of the end of a generated key: a dash, and a token of 32 hexadecimal digits. */
const SUFFIX_LENGTH = 33;
const SUFFIX = /-[a-f0-9]{32}$/y;

/**
 * Returns the name to which a client appended a token: the `key` option of a `map`, or else the function's
 * name. Returns undefined for a key without a token, which the user chose as a whole.
 */
export function nameBeforeToken(key: string): string | undefined { // hot: per task
  const end = SUFFIX.lastIndex = key.length - SUFFIX_LENGTH;
  return end > 0 && SUFFIX.test(key) ? key.slice(0, end) : undefined;
}

/** Returns the name under which a task is counted: {@linkcode nameBeforeToken}, or else the key's prefix. */
export function taskName(key: string): string {
  return nameBeforeToken(key) ?? keySplit(key);
}

function strip(text: string, characters: string): string {
  let start = 0;
  let end = text.length;
  while (start < end && characters.includes(text.charAt(start))) start++;
  while (end > start && characters.includes(text.charAt(end - 1))) end--;
  return text.slice(start, end);
}
