/** What `main.ts` asks of the programs that it measures, one line of JSON at a time. */

import { TextLineStream } from "@std/streams/text-line-stream";

/** The ways that values travel. `upload` is `scatter` without its default hash and copy. */
export const ROUTES = ["workers", "gather", "upload", "scatter"] as const;

/** One of {@linkcode ROUTES}. */
export type Route = typeof ROUTES[number];

/** A request to move `count` values of `nbytes` each. */
export interface Transfer {
  readonly route: Route;
  readonly nbytes: number;
  readonly count: number;
}

/** Measures each transfer that stdin requests, and prints its number and its seconds. */
export async function answerRequests(measure: (transfer: Transfer) => Promise<number>): Promise<void> {
  const lines = Deno.stdin.readable.pipeThrough(new TextDecoderStream()).pipeThrough(new TextLineStream());
  let answered = 0;
  for await (const line of lines) {
    const seconds = await measure(JSON.parse(line) as Transfer);
    await Deno.stdout.write(new TextEncoder().encode(`${answered++} ${seconds}\n`));
  }
}

/** Returns the seconds that `work` takes, and its result. */
export async function timed<T>(work: () => Promise<T>): Promise<readonly [seconds: number, result: T]> {
  const start = performance.now();
  const result = await work();
  return [(performance.now() - start) / 1000, result];
}
