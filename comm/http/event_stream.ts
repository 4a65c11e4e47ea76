/** Turns repeated requests for updates into a response of server-sent events. */

/** A batch of server-sent events. */
export interface Updates {
  /** The events, in the format `text/event-stream`. */
  readonly events: string;
  /** The position after these events, from which the next batch is requested. */
  readonly position: string;
}

/**
 * Streams batches of events until `next` rejects, as it does when the page is closed. A browser then
 * reconnects by itself.
 *
 * @param position Where to begin: the request's `Last-Event-ID`, or the empty string.
 * @param next Waits for the events after a position.
 * @throws The error of the first call of `next`.
 */
export async function eventStream(
  position: string,
  next: (position: string) => Promise<Updates>,
): Promise<Response> {
  const encoder = new TextEncoder();
  async function* chunks(updates: Updates | undefined): AsyncGenerator<Uint8Array> {
    while (updates !== undefined) {
      yield encoder.encode(updates.events);
      updates = await next(updates.position).catch(() => undefined);
    }
  }
  const body = ReadableStream.from(chunks(await next(position)));
  return new Response(body, { headers: { "content-type": "text/event-stream" } });
}
