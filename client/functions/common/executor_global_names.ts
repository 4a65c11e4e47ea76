/**
 * Global names in an executor thread: those that JavaScript, the Web and Deno define there.
 *
 * Some are left out on purpose: names that the thread itself uses (`postMessage`, `close`, `require`), and
 * names that are more likely a variable that was not passed (`name`, `location`, `escape`).
 */

const NAMES = `
AbortController AbortSignal AggregateError Array ArrayBuffer AsyncDisposableStack Atomics BigInt BigInt64Array
BigUint64Array Blob Boolean BroadcastChannel Buffer ByteLengthQueuingStrategy Cache CacheStorage CloseEvent
CompressionStream CountQueuingStrategy Crypto CryptoKey CustomEvent DOMException DOMMatrix DOMMatrixReadOnly DOMPoint
DOMPointReadOnly DOMQuad DOMRect DOMRectReadOnly DataView Date DecompressionStream Deno DisposableStack Error ErrorEvent
EvalError Event EventSource EventTarget File FileReader FinalizationRegistry Float16Array Float32Array Float64Array
FormData Function GPU GPUBufferUsage GPUColorWrite GPUMapMode GPUShaderStage GPUTextureUsage Headers ImageBitmap ImageData
Infinity Int16Array Int32Array Int8Array Intl Iterator JSON Map Math MessageChannel MessageEvent MessagePort NaN Number
Object OffscreenCanvas Performance PerformanceEntry PerformanceMark PerformanceMeasure PerformanceObserver
PerformanceObserverEntryList ProgressEvent Promise PromiseRejectionEvent Proxy QuotaExceededError RangeError ReadableByteStreamController
ReadableStream ReadableStreamBYOBReader ReadableStreamBYOBRequest ReadableStreamDefaultController
ReadableStreamDefaultReader ReferenceError Reflect RegExp Request Response Set SharedArrayBuffer String SubtleCrypto
SuppressedError Symbol SyntaxError Temporal TextDecoder TextDecoderStream TextEncoder TextEncoderStream TransformStream
TransformStreamDefaultController TypeError URIError URL URLPattern URLSearchParams Uint16Array Uint32Array Uint8Array
Uint8ClampedArray WeakMap WeakRef WeakSet WebAssembly WebSocket Worker WritableStream WritableStreamDefaultController
WritableStreamDefaultWriter atob btoa caches clearImmediate clearInterval clearTimeout console createImageBitmap crypto
decodeURI decodeURIComponent encodeURI encodeURIComponent eval fetch global globalThis isFinite isNaN navigator
parseFloat parseInt performance process queueMicrotask reportError self setImmediate setInterval setTimeout structuredClone
undefined
`;

/** Global names of an executor thread. */
export const THREAD_GLOBALS: ReadonlySet<string> = new Set(NAMES.trim().split(/\s+/));

/**
 * Names that a task function can use on a worker besides the globals. User code imports them from this
 * package to get their types.
 */
export const TASK_NAMES: ReadonlySet<string> = new Set(["currentTask", "workerClient", "Reschedule"]);

/** The globals whose functions a program may keep in variables, as in `const { floor } = Math`. */
const OWNERS = "globalThis Array Date JSON Math Number Object String console Deno".split(" ");

/** Returns the global that has a function or class in every thread; undefined for any other function. */
export function globalOwnerOf(fn: { readonly name: string }): string | undefined {
  return OWNERS.find((owner) =>
    (owner !== "globalThis" || THREAD_GLOBALS.has(fn.name)) &&
    Reflect.get(globalThis, owner)?.[fn.name] === fn
  );
}

/** What a function's source does with globals. */
export interface GlobalUses {
  /** The names that it uses, which are globals unless an outer variable has them. */
  readonly names: readonly string[];
  /** The properties that it names of the global object, each with the name by which it calls that object. */
  readonly properties: readonly (readonly [owner: string, key: string, isWritten: boolean])[];
}

/** The names of the global object. */
export const GLOBAL_OBJECTS: readonly string[] = ["globalThis", "self", "global"];
