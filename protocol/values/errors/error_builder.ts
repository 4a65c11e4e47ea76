/**
 * Rebuilds `Error` objects from the descriptions that `remote_error.ts` decodes, restoring their classes
 * without calling their constructors.
 */

import { ownErrorClass } from "../../../internal/errors.ts";
import { DENO_ERRORS } from "../clone/format.ts";
import type { RemoteErrorInfo } from "./remote_error.ts";

/** A class of errors; its constructor is not called. */
// deno-lint-ignore ban-types
export type ErrorClass = Function & { readonly prototype: Error };

/** Whether a value is `Error`, or extends it. */
export function isErrorClass(value: unknown): value is ErrorClass {
  return typeof value === "function" && (value === Error || value.prototype instanceof Error);
}

/** Rebuilds errors with the classes that this thread has. */
export class ErrorBuilder {
  readonly #registered: ReadonlyMap<string, ErrorClass>;
  readonly #shown: (stack: string) => string;
  readonly #presumed: ReadonlyMap<string, ErrorClass | undefined>;

  /**
   * @param registered Error classes by name, in addition to those of the platform and of this package.
   * @param shown Transforms a stack trace for display.
   * @param presumed Error classes by name, for names that no other class has.
   */
  constructor(
    registered: ReadonlyMap<string, ErrorClass> = new Map(),
    shown = (stack: string): string => stack,
    presumed: ReadonlyMap<string, ErrorClass | undefined> = new Map(),
  ) {
    this.#registered = registered;
    this.#shown = shown;
    this.#presumed = presumed;
  }

  /** Builds the error, as an instance of its original class if that is known here. */
  build(info: RemoteErrorInfo): Error {
    const error = new Error(info.message, this.causeOf(info));
    const known = this.classOf(info);
    if (known !== undefined) Object.setPrototypeOf(error, known.prototype);
    // The `code` getter of `DOMException` throws on objects that only inherit from it, so shadow it.
    const code = error instanceof DOMException ? { code: 0 } : {};
    return this.withRemoteFields(error, info, { ...code, ...info.fields });
  }

  /**
   * Like `build`, but creates a stub class for each class name that is unknown here. This preserves the names
   * when the error is forwarded, because the next recipient may know those classes.
   */
  buildForForwarding(info: RemoteErrorInfo): Error {
    const error = this.build(info);
    const { classNames = [] } = info;
    let prototype = Object.getPrototypeOf(error) as object;
    const known = classNames.indexOf(prototype.constructor.name);
    for (const name of classNames.slice(0, known < 0 ? undefined : known).reverse()) {
      const value = Object.defineProperty(class {}, "name", { value: name });
      prototype = Object.create(prototype, { constructor: { value } }) as object;
    }
    return Object.setPrototypeOf(error, prototype) as Error;
  }

  /** Returns the class of an error, or its nearest known superclass. */
  classOf({ name, classNames = [], fields }: RemoteErrorInfo): ErrorClass | undefined {
    // For a `TaskError`, look for the class in `name` first. When a task rethrows an error whose class it
    // lacks, it throws a `TaskError` with the original class name in `name`.
    const [own = name, ...above] = classNames[0] === "TaskError" ? [name, ...classNames] : classNames;
    for (const wanted of classNames.includes(name) ? classNames : [own, name, ...above]) {
      const known = this.#registered.get(wanted) ?? ownErrorClass(wanted, fields?.["code"]) ??
        ownValue(globalThis, wanted) ??
        ownValue(DENO_ERRORS, wanted) ??
        ownValue(globalThis.WebAssembly ?? {}, wanted) ?? // absent with `--jitless`
        this.#presumed.get(wanted);
      if (known !== Error && isErrorClass(known)) return known;
    }
    return undefined;
  }

  /** Returns the options that give an error its cause. */
  causeOf({ cause }: RemoteErrorInfo): ErrorOptions | undefined {
    return cause === undefined ? undefined : { cause: this.#innerOf(cause) };
  }

  /** Sets the remote `name`, `stack` and `errors` on an error, plus the given fields. */
  withRemoteFields(error: Error, info: RemoteErrorInfo, fields: Readonly<Record<string, unknown>>): Error {
    const hidden = { configurable: true, writable: true, enumerable: false };
    const errors = info.errors?.map((inner) => this.#innerOf(inner));
    Object.defineProperties(error, {
      name: { ...hidden, value: info.name },
      stack: { ...hidden, value: this.#shown(info.stack ?? `${info.name}: ${info.message}`) },
      ...errors !== undefined && { errors: { ...hidden, value: errors } },
    });
    for (const [name, inner] of Object.entries(info.errorFields ?? {})) {
      Object.defineProperty(error, name, { ...hidden, enumerable: true, value: this.build(inner) });
    }
    for (const [name, value] of Object.entries(fields)) {
      if (value !== undefined) Object.defineProperty(error, name, { ...hidden, enumerable: true, value });
    }
    return error;
  }

  /** Rebuilds the `cause` of an error, or an element of its `errors`. Either can be any thrown value. */
  #innerOf(info: RemoteErrorInfo): unknown {
    return info.thrown === undefined ? this.build(info) : info.thrown[0];
  }
}

function ownValue(holder: object, name: string): unknown {
  return Object.hasOwn(holder, name) ? Reflect.get(holder, name) : undefined;
}
