/**
 * Gets Deno's TLS ready in another thread. Its library seeds its generator of random numbers when it is first
 * used, from the jitter of the processor. That takes 40 ms, in which the first handshake of a process would
 * keep its main thread still.
 *
 * @module
 */

import type { Config } from "../../runtime/config/config.ts";
import { runtime } from "../../internal/runtime.ts";
import type { Security } from "../security.ts";

/** Whether a role has a CA, as all have that speak TLS. It checks nothing, and throws nothing. */
export function hasAuthority(security: Security | undefined, config: Config): boolean {
  return (security?.tlsCaFile ?? config.get("distributed.comm.tls.ca-file") ?? null) !== null;
}

/** Has the generator seeded: Deno makes this key in another thread, with the library of its TLS. */
export async function seedTls(): Promise<void> {
  if (runtime.name !== "Deno") return;
  try {
    await crypto.subtle.generateKey({ name: "ECDSA", namedCurve: "P-256" }, false, ["sign"]);
  } catch {
    // The first handshake does it then.
  }
}

/** Waits for `loading`, and meanwhile gets TLS ready for a role that will need it. */
export async function whileSeeding<T>(
  loading: Promise<T>,
  security: Security | undefined,
  config: Config,
): Promise<T> {
  const [loaded] = await Promise.all([loading, hasAuthority(security, config) ? seedTls() : undefined]);
  return loaded;
}
