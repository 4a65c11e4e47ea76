/**
 * Decides the shape of a column from its values in a sample.
 *
 * Values without a common type would make a column text, in which 9 is greater than 100. So if most of its
 * different values are numbers, or most are times, the column keeps their type, and a job that reads one of
 * the others fails. The exception is a column of codes, of which many may be all digits.
 */

import { isUntyped, type Shape, union } from "./shapes.ts";

/** Maximum number of distinct values, per part of the sample, from which the majority type is counted. */
const VALUES_MAX = 256;
/** Digits that a number would change, as in `007` or a telephone number. One proves that there are codes. */
const DIGITS = /^\s*[+-]?(?:0\d+|\d{7,})\s*$/;
/** A code such as `C536379`. It takes several, because the unit `m2` and `Total 2024` look alike. */
const CODE = { pattern: /^\p{L}.*\d/u, count: 10 };
/** The narrowest shape of each kind whose values have another order as text. */
const ORDERED: readonly Shape[] = ["integer", "day", "time(us)"];

/** What a sample shows of one column. */
export class ColumnSample {
  #shape: Shape = "null";
  readonly #values = new Map<string, Shape>();
  #hasDigitCode = false;
  /** Whether the first values have shown that a column of CSV is text, so that it needs no further ones. */
  isText = false;

  /** Adds a value. Its text only tells it from others, and shows whether it is a code. */
  add(value: string, shape: Shape): void { // hot: per value
    if (shape === "null") return;
    this.#shape = union(this.#shape, shape);
    if (isUntyped(shape) && DIGITS.test(value)) this.#hasDigitCode = true;
    if (this.#values.size === VALUES_MAX) return;
    this.#values.set(value, shape);
    if (this.#values.size === VALUES_MAX) this.isText = isUntyped(this.shape());
  }

  /** Whether a field of CSV has been added, which is faster to ask than to find its shape. */
  has(value: string): boolean {
    return this.#values.has(value);
  }

  /** Adds another part of the sample. */
  merge(other: ColumnSample): void {
    this.#shape = union(this.#shape, other.#shape);
    this.#hasDigitCode ||= other.#hasDigitCode;
    for (const [value, shape] of other.#values) this.#values.set(value, shape);
  }

  /** Returns the shape of the column. */
  shape(): Shape {
    if (!isUntyped(this.#shape) || this.#hasCodes()) return this.#shape;
    for (const kind of ORDERED) {
      const alike = [...this.#values.values()].filter((shape) => !isUntyped(union(kind, shape)));
      if (2 * alike.length > this.#values.size) return alike.reduce(union);
    }
    return this.#shape;
  }

  #hasCodes(): boolean {
    const codes = [...this.#values].filter(([value, shape]) =>
      shape === "string" && CODE.pattern.test(value)
    );
    return this.#hasDigitCode || codes.length >= CODE.count;
  }
}

/** The samples of the columns, by name. */
export class ColumnSamples extends Map<string, ColumnSample> {
  /** Returns the sample of a column, which it adds if it is new. */
  of(name: string): ColumnSample {
    if (!this.has(name)) this.set(name, new ColumnSample());
    return this.get(name) as ColumnSample;
  }
}
