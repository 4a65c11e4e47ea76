/** Finds a free port, for servers whose port must be known before they listen. */

/** Returns a port of the loopback that was free a moment ago. */
export function freePort(): number {
  using listener = Deno.listen({ hostname: "127.0.0.1", port: 0 });
  return listener.addr.port;
}
