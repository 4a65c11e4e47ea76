/**
 * Short forms of common messages. Between peers that know them, such a message is written without the names
 * of its fields, and without values that the message of its kind before it had, too: byte 0xc1, which begins
 * no value of MessagePack, the number of the form, two bytes that say which fields are the same, and the
 * values.
 *
 * @module
 */

/** Begins a short form. */
export const SHORT_FORM = 0xc1;
/** Maximum number of values in a short form: it is decoded in one go. */
export const SHORT_FORM_VALUES = 1000;

/** Maximum number of fields that can be the same as before. */
export const REPEATED_FIELDS = 16;

/** Writes the values of a short form. */
export interface ValueWriter {
  /** Writes the next value. */
  value(value: unknown): void;
  /** Writes the next value, unless it is the same as in the message before. */
  repeated(value: unknown): void;
}

/** Reads the values of a short form, each as it was written. */
export interface ValueReader {
  /** Returns the next value. */
  next(): unknown;
  /** Returns the next value, or that of the message before. It may belong to several messages. */
  repeated(): unknown;
}

/** How a message is written without the names of its fields. */
export interface ShortForm<Message = never> {
  /** Operation of the messages that can have this form. */
  readonly op: string;
  /** Number of values that {@linkcode ShortForm.write} writes. */
  readonly size: number;
  /** Whether a message has no more than this form can hold. The others are written as maps. */
  fits(message: Message): boolean;
  /** Writes the values. */
  write(message: Message, to: ValueWriter): void;
  /** Returns the message. Its values are as unchecked as those of any other. */
  read(from: ValueReader): Readonly<Record<string, unknown>>;
}

/** The short forms that both ends of a link know. Their order is part of the protocol. */
export class ShortForms {
  readonly #forms: readonly ShortForm[];
  readonly #numbers: ReadonlyMap<unknown, number>;
  readonly #graphs: readonly unknown[];

  /** `graphs`: operations whose messages name the same keys again and again. */
  constructor(forms: readonly ShortForm[], { graphs }: { readonly graphs: readonly string[] }) {
    this.#graphs = graphs;
    this.#forms = forms;
    this.#numbers = new Map(forms.map(({ op }, number) => [op, number]));
  }

  /** Returns the number of the form in which a message can be written; undefined if there is none. */
  numberFor(message: unknown): number | undefined { // hot: per message
    const number = this.#numbers.get(opOf(message));
    return number !== undefined && this.#forms[number]?.fits(message as never) === true ? number : undefined;
  }

  /** Whether it pays to number the texts of a message, and of those behind it (`numbered_texts.ts`). */
  repeatsTexts(message: unknown): boolean { // hot: per message
    return this.#graphs.includes(opOf(message));
  }

  /** Returns a form by its number. */
  at(number: number): ShortForm | undefined {
    return this.#forms[number];
  }
}

function opOf(message: unknown): unknown { // hot: per message
  return (message as { readonly op?: unknown } | null | undefined)?.op;
}
