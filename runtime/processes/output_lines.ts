/** Splits the output of a child process into lines. */

import { TextLineStream } from "@std/streams/text-line-stream";

/** Number of characters after which a line is split, so that output without newlines uses bounded memory. */
const LINE_MAX = 65_536;

/**
 * Milliseconds to keep reading output after the child exits. Its own children may hold the pipes open
 * forever.
 */
export const REST_MS = 1000;

/** Returns the lines of a stream of UTF-8, without their line breaks. `signal` makes it fail. */
export function linesOf(
  stream: ReadableStream<Uint8Array<ArrayBuffer>>,
  signal: AbortSignal,
): ReadableStream<string> {
  const text = stream.pipeThrough(new TextDecoderStream(), { signal });
  return text.pipeThrough(endingLongLines()).pipeThrough(new TextLineStream());
}

/** Returns a stream that inserts a newline into overlong lines. */
function endingLongLines(): TransformStream<string, string> {
  let length = 0;
  return new TransformStream({
    transform(chunk, controller) {
      const lastEnd = chunk.lastIndexOf("\n");
      length = lastEnd < 0 ? length + chunk.length : chunk.length - lastEnd - 1;
      controller.enqueue(chunk);
      if (length < LINE_MAX) return;
      controller.enqueue("\n");
      length = 0;
    },
  });
}
