/**
 * Writes a module of WebAssembly with one function. So the package holds source that people can read, and no
 * binary. It knows only the instructions that `blake3_kernel.ts` needs, by the names of the text format.
 * Source: https://webassembly.github.io/spec/core/binary/
 *
 * @module
 */

/** Bytes of instructions. An operand is the code that puts it on the stack. */
export type Code = readonly (number | Code)[];

const [I32, V128, FUNCTION, NO_RESULT, END] = [0x7f, 0x7b, 0x60, 0x40, 0x0b];
const PAGE_BYTES = 2 ** 16;

/** LEB128 of a number that is not negative. Its last byte is below 64, so it is the signed form, too. */
function integer(value: number): Code {
  return value < 0x40 ? [value] : [value & 0x7f | 0x80, integer(value >>> 7)];
}

function instruction(...bytes: Code): (...operands: Code[]) => Code {
  return (...operands) => [operands, bytes];
}

function simd(opcode: number, ...immediates: Code): (...operands: Code[]) => Code {
  return instruction(0xfd, integer(opcode), immediates);
}

/** Parameters and variables, by their index. */
export const local = {
  get: (index: number): Code => [0x20, integer(index)],
  set: (index: number, value: Code): Code => [value, 0x21, integer(index)],
};

/** Integers of 32 bits. */
export const i32 = {
  const: (value: number): Code => [0x41, integer(value)],
  add: instruction(0x6a),
  sub: instruction(0x6b),
  mul: instruction(0x6c),
  or: instruction(0x72),
  gt_s: instruction(0x4a),
};

/** Vectors of 128 bits. */
export const v128 = {
  const: (words: readonly number[]): Code =>
    simd(0x0c, words.map((word) => [0, 8, 16, 24].map((bits) => word >>> bits & 0xff)))(),
  load: (address: Code, offset: number): Code => simd(0x00, 0, integer(offset))(address),
  store: (address: Code, offset: number, value: Code): Code => simd(0x0b, 0, integer(offset))(address, value),
  or: simd(0x50),
  xor: simd(0x51),
};

/** Vectors as sixteen bytes. */
export const i8x16 = {
  shuffle: (a: Code, b: Code, lanes: readonly number[]): Code => simd(0x0d, lanes)(a, b),
};

/** Vectors as four words. */
export const i32x4 = {
  splat: simd(0x11),
  shl: simd(0xab),
  shr_u: simd(0xad),
  add: simd(0xae),
  mul: simd(0xb5),
};

/** `condition ? a : b`. */
export function select(condition: Code, a: Code, b: Code): Code {
  return [a, b, condition, 0x1b];
}

/** `do body while (condition)`. */
export function doWhile(body: Code, condition: Code): Code {
  return [0x03, NO_RESULT, body, condition, 0x0d, 0, END];
}

/** A function that returns nothing, and its memory. */
export interface Program {
  /** Number of parameters, which are integers. */
  readonly parameters: number;
  /** Number of variables, which are vectors. Their indices follow those of the parameters. */
  readonly vectors: number;
  /** Its instructions. */
  readonly body: Code;
  /** Size of the memory. */
  readonly memoryBytes: number;
}

/** Returns a module that exports the function as `run`, and its memory as `memory`. */
export function assemble({ parameters, vectors, body, memoryBytes }: Program): Uint8Array<ArrayBuffer> {
  const list = (...items: Code): Code => [integer(items.length), items];
  const sized = (code: Code): Code => [integer(flatten(code).length), code];
  const ascii = (text: string) => Array.from(text, (letter) => letter.charCodeAt(0));
  const section = (id: number, ...items: Code): Code => [id, sized(list(...items))];
  return new Uint8Array(flatten([
    [ascii("\0asm"), 1, 0, 0, 0],
    section(1, [FUNCTION, list(...new Array<number>(parameters).fill(I32)), list()]), // types
    section(3, 0), // functions
    section(5, [0, integer(Math.ceil(memoryBytes / PAGE_BYTES))]), // memories
    section(7, [sized(ascii("run")), 0, 0], [sized(ascii("memory")), 2, 0]), // exports
    section(10, sized(flatten([list([integer(vectors), V128]), body, END]))), // code
  ]));
}

function flatten(code: Code): number[] {
  return (code as unknown[]).flat(Infinity) as number[];
}
