/**
 * Finds functions that have done all that they do when they return. To follow what a task begins takes its
 * thread a microsecond or two, which these need not pay.
 *
 * @module
 */

/** Globals that neither make promises nor call anything later. */
const IMMEDIATE: ReadonlySet<string> = new Set(
  `
Array ArrayBuffer BigInt Boolean DataView Date Intl JSON Map Math Number Object RegExp Set SharedArrayBuffer
String Symbol TextDecoder TextEncoder URL URLSearchParams BigInt64Array BigUint64Array Float16Array
Float32Array Float64Array Int8Array Int16Array Int32Array Uint8Array Uint8ClampedArray Uint16Array
Uint32Array AggregateError Error EvalError RangeError ReferenceError SyntaxError TypeError URIError Infinity
NaN undefined isFinite isNaN parseFloat parseInt atob btoa decodeURI decodeURIComponent encodeURI
encodeURIComponent structuredClone
`.trim().split(/\s+/),
);

/** Whatever has none of these makes no promise of the names above: a look at the text takes no time. */
const LATER = /\b(?:async|fromAsync|import|then)\b|\.\s*(?:catch|finally)\b/;

/**
 * Whether a function makes no promise, and nothing that it begins goes on after it.
 *
 * @param globals Global names that it uses.
 */
export function isImmediate(source: string, globals: ReadonlySet<string>): boolean {
  for (const name of globals) if (!IMMEDIATE.has(name)) return false;
  return !LATER.test(source);
}
