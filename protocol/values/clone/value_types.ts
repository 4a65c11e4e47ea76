/**
 * The types of values that are sent under a name: the platform's classes in {@linkcode PLATFORM_TYPES}, and
 * the classes that the program has registered.
 */

import { bytesOfBlob } from "../../../internal/blob_bytes.ts";

/** Converts instances of a class to data that can be serialized, and back. */
export interface Codec {
  /** Returns the data of an instance. */
  encode(instance: never): unknown;
  /** Returns an instance. `Class` is the class as this thread has it. */
  decode(data: never, Class: never): unknown;
}

/** A class whose instances can be sent. */
export interface ValueType {
  /** The name on the wire. */
  readonly name: string;
  /** The class. */
  readonly Class: { readonly prototype: unknown };
  /** How instances are converted; undefined if their own properties are sent. */
  readonly codec: Codec | undefined;
}

const DURATION_FIELDS = [
  ...["years", "months", "weeks", "days", "hours", "minutes", "seconds"],
  ...["milliseconds", "microseconds", "nanoseconds"],
];

type Constructor = new (...args: unknown[]) => unknown;

/** For Temporal's classes whose string form has all their information. */
const AS_ISO_STRING: Codec = {
  encode: String,
  decode: (text: string, Class: { from(text: string): unknown }) => Class.from(text),
};

/** An instance of one of `Intl`'s classes. */
interface Formatter {
  resolvedOptions(): { readonly locale: string };
  format(value: unknown): string;
}

/** For `Intl`'s classes. Their options don't always say all, so a copy must format `samples` alike. */
function byOptions(samples: readonly unknown[] = []): Codec {
  const decode = (options: { readonly locale: string }, Class: Constructor) =>
    new Class(options.locale, options);
  const encode = (formatter: Formatter) => {
    const options = formatter.resolvedOptions();
    const copy = decode(options, formatter.constructor as Constructor) as Formatter;
    if (samples.every((sample) => copy.format(sample) === formatter.format(sample))) return options;
    throw new Error("a copy would format differently, so create it inside the function");
  };
  return { encode, decode };
}

/** The platform's classes that structured clone does not cover here, by their global name. */
const PLATFORM_TYPES: ReadonlyMap<string, Codec> = new Map(Object.entries<Codec>({
  "URL": { encode: String, decode: (href: string) => new URL(href) },
  "Blob": {
    encode: (blob: Blob) => [bytesOfBlob(blob), blob.type],
    decode: ([bytes, type]: [BlobPart, string]) => new Blob([bytes], { type }),
  },
  "File": {
    encode: (file: File) => [bytesOfBlob(file), file.type, file.name, file.lastModified],
    decode: ([bytes, type, name, lastModified]: [BlobPart, string, string, number]) =>
      new File([bytes], name, { type, lastModified }),
  },
  "TextEncoder": { encode: () => "", decode: () => new TextEncoder() },
  "TextDecoder": {
    encode: ({ encoding, fatal, ignoreBOM }: TextDecoder) => [encoding, { fatal, ignoreBOM }],
    decode: (args: unknown[], Class: Constructor) => new Class(...args),
  },
  "Intl.Collator": byOptions(),
  "Intl.DateTimeFormat": byOptions([0, 1_720_000_000_000]),
  "Intl.DisplayNames": byOptions(),
  "Intl.ListFormat": byOptions(),
  "Intl.NumberFormat": byOptions([-0.05, 1, 1234567.891]),
  "Intl.PluralRules": byOptions(),
  "Intl.RelativeTimeFormat": byOptions(),
  "Intl.Segmenter": byOptions(),
  "Temporal.Instant": AS_ISO_STRING,
  "Temporal.PlainDate": AS_ISO_STRING,
  "Temporal.PlainDateTime": AS_ISO_STRING,
  "Temporal.PlainMonthDay": AS_ISO_STRING,
  "Temporal.PlainTime": AS_ISO_STRING,
  "Temporal.PlainYearMonth": AS_ISO_STRING,
  // Its string rounds the offset to minutes, and is refused where the time zone database differs.
  "Temporal.ZonedDateTime": {
    encode: (time: Readonly<Record<string, unknown>>) =>
      [time["epochNanoseconds"], time["timeZoneId"], time["calendarId"]].join(" "),
    decode: (text: string, Class: Constructor) =>
      new Class(...text.split(" ", 3).map((part, i) => i === 0 ? BigInt(part.slice(0, 30)) : part)),
  },
  // Its string turns 1500 milliseconds into 1 second and 500 milliseconds.
  "Temporal.Duration": {
    encode: (duration: Readonly<Record<string, number>>) =>
      DURATION_FIELDS.map((name) => duration[name]).join(" "),
    decode: (text: string, Class: Constructor) =>
      new Class(...text.split(" ", DURATION_FIELDS.length).map(Number)),
  },
}));

/**
 * Returns the platform's class with this global name; undefined if it can't be sent, or this runtime lacks
 * it.
 */
export function platformType(name: string): ValueType | undefined {
  const codec = PLATFORM_TYPES.get(name);
  // Look the class up only now, because runtimes load these classes on first use.
  const Class = codec && name.split(".").reduce<unknown>((owner, key) => Object(owner)[key], globalThis);
  return typeof Class === "function" ? { name, Class, codec } : undefined;
}

const byName = new Map<string, ValueType>();
const byPrototype = new WeakMap<object, ValueType>();

/** Makes a class known to this thread's encoder and decoder. */
export function addClass(type: ValueType): void {
  byName.set(type.name, type);
  encodeAs(type);
}

/** Undoes {@linkcode addClass}. */
export function removeClass(name: string): void {
  byPrototype.delete(byName.get(name)?.Class.prototype as object);
  byName.delete(name);
}

/** Makes a class known to this thread's encoder. */
export function encodeAs(type: ValueType): void {
  byPrototype.set(type.Class.prototype as object, type);
}

/** Returns the registered class whose instances have exactly this prototype. */
export function classWithPrototype(prototype: object): ValueType | undefined { // hot: per object of a class
  return (ofRunningTask()?.byPrototype ?? byPrototype).get(prototype);
}

/** The classes that a task's program has registered. */
export interface TaskClasses {
  /** The classes, by name. */
  readonly byName: ReadonlyMap<string, ValueType>;
  /** The classes, by the prototype of their instances. */
  readonly byPrototype: ReadonlyMap<unknown, ValueType>;
  /** The field `classes` of the task's function. */
  readonly field: Uint8Array;
}

let ofRunningTask = (): TaskClasses | undefined => undefined;

/**
 * Sets the function that finds the classes of the running task. Tasks of different programs share a thread.
 */
export function findTaskClassesBy(find: typeof ofRunningTask): void {
  ofRunningTask = find;
}

/** Calls `decode`, which must be synchronous, with these classes in place of the registered ones. */
export function withClassesNamed<T>(byName: TaskClasses["byName"], decode: () => T): T {
  const before = ofRunningTask;
  ofRunningTask = () => ({ byName, byPrototype: new Map(), field: new Uint8Array() });
  try {
    return decode();
  } finally {
    ofRunningTask = before;
  }
}

/** Returns the classes of the task that the calling code belongs to, if it has any. */
export function taskClasses(): TaskClasses | undefined {
  return ofRunningTask();
}

/** Returns the registered class with this name: that of the running task, or else that of this program. */
export function classNamed(name: string): ValueType | undefined {
  return (ofRunningTask()?.byName ?? byName).get(name);
}

let adopt: ((prototype: object) => void) | undefined;

/** Calls `encode`, which must be synchronous. Meanwhile, `register` gets a chance with each unknown class. */
export function withAdoption<T>(register: typeof adopt, encode: () => T): T { // hot: per task
  const before = adopt;
  adopt = register;
  try {
    return encode();
  } finally {
    adopt = before;
  }
}

/** Returns the type of an unknown class, if the caller of {@linkcode withAdoption} registers it. */
export function adoptedClass(prototype: object): ValueType | undefined {
  adopt?.(prototype);
  return classWithPrototype(prototype);
}

/** Returns the name that a class has in its program. One that was registered automatically has a suffix. */
export function nameInProgram(name: string): string {
  return name.replace(/#[\da-f]{8}\+*$/, "");
}
