/**
 * Lines that stay at the bottom of a terminal and are redrawn in place, such as progress bars. Logs and the
 * output of child processes are printed above them.
 */

import { runtime } from "../../internal/js_runtime_compat.ts";

const encoder = new TextEncoder();
/** The present lines of each open {@linkcode StatusLines}, from top to bottom. */
const shown = new Map<StatusLines, readonly string[]>();

/** Prints whole lines of output, above any status lines. */
export function printOutput(to: "stdout" | "stderr", bytes: Uint8Array): void {
  redraw(() => runtime.print(to, bytes));
}

/** Erases the status lines, calls `change`, and draws those that there are then. */
function redraw(change: () => void): void {
  const count = [...shown.values()].flat().length;
  if (count > 0) runtime.print("stderr", encoder.encode(`\x1b[${count}F\x1b[J`));
  change();
  if (shown.size > 0) runtime.print("stderr", textOf([...shown.values()].flat()));
}

function textOf(lines: readonly string[]): Uint8Array {
  return encoder.encode(lines.map((line) => `${line}\n`).join(""));
}

/** Some status lines on stderr, which must be a terminal. */
export class StatusLines {
  /** Shows `lines` in place of the earlier ones. */
  show(lines: readonly string[]): void {
    redraw(() => shown.set(this, lines));
  }

  /** Leaves the last lines behind as ordinary output. */
  [Symbol.dispose](): void {
    const lines = shown.get(this);
    if (lines === undefined) return;
    if (shown.size === 1) return shown.clear();
    redraw(() => {
      shown.delete(this);
      runtime.print("stderr", textOf(lines));
    });
  }
}
