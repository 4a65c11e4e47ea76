/**
 * The compression function of BLAKE3 in WebAssembly, for four nodes of its tree at once. Each vector holds
 * the same word of all four. Names are those of the specification (https://c2sp.org/BLAKE3).
 *
 * @module
 */

import { assemble, type Code, doWhile, i32, i32x4, i8x16, local, select, v128 } from "./wasm.ts";

/** Number of nodes that are compressed at once. */
export const LANES = 4;
/** Bytes that are compressed in one step. */
export const BLOCK_BYTES = 64;
/** Bytes of a chaining value, which is the hash of a node. */
export const VALUE_BYTES = 32;

/**
 * Hashes four nodes that follow each other in memory. It writes after it has read them all.
 *
 * @param input Address of the first node.
 * @param length Bytes of each node. Its last block is read whole.
 * @param output Address for the four chaining values.
 * @param counter Counter of the first node.
 * @param step What the counter of each further node adds.
 * @param firstFlags Flags of the first block of each node.
 * @param lastFlags Flags of its last block.
 */
export type Compress = (
  input: number,
  length: number,
  output: number,
  counter: number,
  step: number,
  firstFlags: number,
  lastFlags: number,
) => void;

const IV = [0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19];
const PERMUTATION = [2, 6, 3, 10, 7, 0, 4, 13, 1, 11, 12, 5, 9, 14, 15, 8];
const ROUNDS = 7;

// Indices of the parameters. No caller gives `LEFT`: it counts the bytes of a node that are still to come.
const [INPUT, LENGTH, OUTPUT, COUNTER, STEP, FLAGS, LAST_FLAGS, LEFT] = [0, 1, 2, 3, 4, 5, 6, 7];
// Indices of the first vectors of the state, of the block, and of four for any use; and the end of all.
const [V, M, SPARE, END] = [8, 24, 40, 44];

const { get, set } = local;

function times<T>(count: number, make: (index: number) => T): T[] {
  return Array.from({ length: count }, (_, index) => make(index));
}

/** Sets `count` vectors to the first words of {@linkcode IV}. */
function setToIv(first: number, count: number): Code {
  return IV.slice(0, count).map((word, i) => set(first + i, v128.const(times(LANES, () => word))));
}

/** Swaps the rows and columns of four vectors. */
function transpose(first: number): Code {
  const pick = (a: number, b: number, words: number[]) =>
    i8x16.shuffle(get(a), get(b), words.flatMap((word) => times(4, (byte) => 4 * word + byte)));
  const interleave = (from: number, to: number) =>
    times(2, (i) => [
      set(to + 2 * i, pick(from + i, from + i + 2, [0, 4, 1, 5])),
      set(to + 2 * i + 1, pick(from + i, from + i + 2, [2, 6, 3, 7])),
    ]);
  return [interleave(first, SPARE), interleave(SPARE, first)];
}

/** Rotations by 8 and 16 could be shuffles, but those are no faster in V8. */
function rotatedRight(words: Code, bits: number): Code {
  return v128.or(i32x4.shr_u(words, i32.const(bits)), i32x4.shl(words, i32.const(32 - bits)));
}

/** The steps of the quarter-round G, on variables with these indices. */
function g(a: number, b: number, c: number, d: number, x: number, y: number): Code[] {
  const add = (to: number, other: number) => set(to, i32x4.add(get(to), get(other)));
  const mix = (to: number, other: number, bits: number) => [
    set(to, v128.xor(get(to), get(other))),
    set(to, rotatedRight(get(to), bits)),
  ];
  return [
    ...[add(a, x), add(a, b), mix(d, a, 16), add(c, d), mix(b, c, 12)],
    ...[add(a, y), add(a, b), mix(d, a, 8), add(c, d), mix(b, c, 7)],
  ];
}

/**
 * Applies G to the columns of the state, or with a slope of 1 to its diagonals.
 *
 * @param schedule Indices of the words of the block, in the order of this round.
 */
function halfRound(slope: number, schedule: readonly number[]): Code {
  const quarters = times(4, (column) => {
    const v = (row: number) => V + 4 * row + (column + slope * row) % 4;
    const m = (i: number) => schedule[8 * slope + 2 * column + i] as number;
    return g(v(0), v(1), v(2), v(3), m(0), m(1));
  });
  // They take turns, so that the processor can work on all four at once.
  return (quarters[0] as Code[]).map((_, step) => quarters.map((steps) => steps[step] as Code));
}

function rounds(count: number, schedule: readonly number[]): Code {
  if (count === 0) return [];
  const next = PERMUTATION.map((i) => schedule[i] as number);
  return [halfRound(0, schedule), halfRound(1, schedule), rounds(count - 1, next)];
}

/** Works the next block of each node into the first half of the state. */
function block(): Code {
  const addressOf = (lane: number) => i32.add(get(INPUT), i32.mul(get(LENGTH), i32.const(lane)));
  const hasMore = i32.gt_s(get(LEFT), i32.const(BLOCK_BYTES));
  const steps = i32x4.mul(i32x4.splat(get(STEP)), v128.const([0, 1, 2, 3]));
  return [
    times(4, (quarter) => [
      times(LANES, (lane) => set(M + 4 * quarter + lane, v128.load(addressOf(lane), 16 * quarter))),
      transpose(M + 4 * quarter),
    ]),
    setToIv(V + 8, 4),
    set(V + 12, i32x4.add(i32x4.splat(get(COUNTER)), steps)),
    set(V + 13, v128.const([0, 0, 0, 0])),
    set(V + 14, i32x4.splat(select(hasMore, i32.const(BLOCK_BYTES), get(LEFT)))),
    set(V + 15, i32x4.splat(select(hasMore, get(FLAGS), i32.or(get(FLAGS), get(LAST_FLAGS))))),
    rounds(ROUNDS, times(16, (i) => M + i)),
    times(8, (i) => set(V + i, v128.xor(get(V + i), get(V + 8 + i)))),
    set(FLAGS, i32.const(0)),
    set(INPUT, i32.add(get(INPUT), i32.const(BLOCK_BYTES))),
    set(LEFT, i32.sub(get(LEFT), i32.const(BLOCK_BYTES))),
  ];
}

/** The compiled function, and the memory that its addresses mean. */
export interface Kernel {
  readonly compress: Compress;
  readonly memory: Uint8Array;
}

/**
 * Compiles the function, which takes some milliseconds.
 *
 * @throws {Error} If the runtime has no WebAssembly with vectors, or no memory for it.
 */
export function compileKernel(memoryBytes: number): Kernel {
  const body = [
    setToIv(V, 8),
    set(LEFT, get(LENGTH)),
    doWhile(block(), i32.gt_s(get(LEFT), i32.const(0))),
    times(2, (half) => [
      transpose(V + 4 * half),
      times(
        LANES,
        (lane) => v128.store(get(OUTPUT), VALUE_BYTES * lane + 16 * half, get(V + 4 * half + lane)),
      ),
    ]),
  ];
  const module = new WebAssembly.Module(assemble({ parameters: V, vectors: END - V, body, memoryBytes }));
  const { run, memory } = new WebAssembly.Instance(module).exports;
  return { compress: run as Compress, memory: new Uint8Array((memory as WebAssembly.Memory).buffer) };
}
