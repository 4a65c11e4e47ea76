/** Watches whether a role's own certificate has expired. */

import type { TlsContext } from "./tls_context.ts";

/** Maximum milliseconds between two checks. A single long timer would miss a suspension or a clock change. */
const CHECK_MS = 5000;

/** Reports when a role's certificate expires, or is reloaded. */
export class OwnExpiry implements Disposable {
  readonly #context: TlsContext;
  readonly #onChange: () => void;
  readonly #unsubscribe: () => void;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #isExpired = false;

  /** Calls `onChange` after each reload, and whenever `isExpired` changes, but never from the constructor. */
  constructor(context: TlsContext, onChange: () => void) {
    this.#context = context;
    this.#onChange = onChange;
    this.#unsubscribe = context.onChange(() => {
      this.#check();
      onChange();
    });
    this.#check();
  }

  /** When the first certificate of the role's chain expires, in milliseconds since the epoch. */
  get time(): number {
    return Math.min(...this.#context.chain.map(({ validTo }) => validTo.getTime()));
  }

  /** Whether that time had passed at the last check. */
  get isExpired(): boolean {
    return this.#isExpired;
  }

  /** Updates `isExpired`, and schedules the next check. Returns whether it has changed. */
  #check(): boolean {
    const [leftMs, before] = [this.time - Date.now(), this.#isExpired];
    this.#isExpired = leftMs < 0;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      if (this.#check()) this.#onChange();
    }, this.#isExpired ? CHECK_MS : Math.min(leftMs + 1, CHECK_MS));
    return this.#isExpired !== before;
  }

  /** Stops watching. */
  [Symbol.dispose](): void {
    clearTimeout(this.#timer);
    this.#unsubscribe();
  }
}
