/**
 * The mechanism for *compact forms* of frequent messages. Between peers that support them, such a message is
 * written without field names, and without the values that equal those of the previous message of the same
 * form. The layout is: byte 0xc1 (unused in MessagePack), the number of the form, a 16-bit mask of the
 * repeated fields, then the values.
 */

/** The tag that starts a compact form. */
export const COMPACT_FORM = 0xc1;
/** Maximum number of values in a compact form, because it is decoded without yielding. */
export const COMPACT_FORM_VALUES = 1000;

/** Maximum number of repeatable fields in a form: one per bit of the mask. */
export const REPEATED_FIELDS = 16;

/** Writes the values of a compact form. */
export interface ValueWriter {
  /** Writes the next value. */
  value(value: unknown): void;
  /** Writes the next value, unless the same field of the previous message had the same value. */
  repeated(value: unknown): void;
}

/** Reads the values of a compact form. Calls must mirror those made to the {@linkcode ValueWriter}. */
export interface ValueReader {
  /** Returns the next value. */
  next(): unknown;
  /**
   * Returns the next value. If the writer omitted it as repeated, returns the value of that field in the
   * previous message, so several messages may share one object.
   */
  repeated(): unknown;
}

/** An object that names every field of `T`, the optional ones too. A missing field is a compile error. */
export type EveryField<T> = Readonly<Record<keyof T, unknown>>;

/** A compact form: how to write and read the messages of one operation without field names. */
export interface CompactForm<Message = never> {
  /** Operation of the messages that can have this form. */
  readonly op: string;
  /** Number of values that {@linkcode CompactForm.write} writes. */
  readonly size: number;
  /** Whether this form can represent all fields of a message. Other messages are written as maps. */
  fits(message: Message): boolean;
  /** Writes the values. */
  write(message: Message, to: ValueWriter): void;
  /** Reads a message. Like any decoded message, it still has to be validated. */
  read(from: ValueReader): [Message] extends [never] ? object : EveryField<Message>;
}

/** The compact forms that both ends of a connection support. Their order is part of the protocol. */
export class CompactForms {
  readonly #forms: readonly CompactForm[];
  readonly #numbers: ReadonlyMap<unknown, number>;

  constructor(forms: readonly CompactForm[]) {
    this.#forms = forms;
    this.#numbers = new Map(forms.map(({ op }, number) => [op, number]));
  }

  /** Returns the number of the form in which a message can be written; undefined if there is none. */
  numberFor(message: unknown): number | undefined { // hot: per message
    const number = this.#numbers.get(opOf(message));
    return number !== undefined && this.#forms[number]?.fits(message as never) === true ? number : undefined;
  }

  /** Returns a form by its number. */
  at(number: number): CompactForm | undefined {
    return this.#forms[number];
  }
}

function opOf(message: unknown): unknown { // hot: per message
  return (message as { readonly op?: unknown } | null | undefined)?.op;
}
