/**
 * Warms up Deno's TLS library in another thread. On first use, the library seeds its random number generator
 * from CPU jitter. That takes 40 ms, for which the first handshake would otherwise block the main thread.
 */

import type { Config } from "../../runtime/config/config.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";
import type { Security } from "../security.ts";

/** Whether a CA is configured, which means that the role uses TLS. Validates nothing, and never throws. */
export function hasAuthority(security: Security | undefined, config: Config): boolean {
  return (security?.tlsCaFile ?? config.get("distributed.comm.tls.ca-file") ?? null) !== null;
}

/**
 * Seeds the TLS library's random number generator by creating a key. Deno creates keys with the same library,
 * but in another thread.
 */
export async function seedTls(): Promise<void> {
  if (runtime.name !== "Deno") return;
  try {
    await crypto.subtle.generateKey({ name: "ECDSA", namedCurve: "P-256" }, false, ["sign"]);
  } catch {
    // Ignore the failure: the first TLS handshake then seeds the random number generator instead.
  }
}

/** Waits for `loading`, and meanwhile warms up TLS if the role will use it. */
export async function whileSeeding<T>(
  loading: Promise<T>,
  security: Security | undefined,
  config: Config,
): Promise<T> {
  const [loaded] = await Promise.all([loading, hasAuthority(security, config) ? seedTls() : undefined]);
  return loaded;
}
