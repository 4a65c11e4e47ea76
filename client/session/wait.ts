/**
 * Waits of a program for something of a client.
 *
 * @module
 */

import type { Clock } from "../../internal/async/clock.ts";
import { Deadline, type DeadlineOptions } from "../../internal/async/deadline.ts";
import type { ClientUse } from "./lingering.ts";

/** A deadline, and a note that the program waits. */
export class Wait extends Deadline {
  readonly #wait: Disposable;

  constructor(
    options: DeadlineOptions | undefined,
    onTimeout: (milliseconds: number) => Error,
    clock: Clock,
    use: ClientUse,
  ) {
    super(options, onTimeout, clock);
    this.#wait = use.wait();
  }

  override [Symbol.dispose](): void {
    super[Symbol.dispose]();
    this.#wait[Symbol.dispose]();
  }
}
