/**
 * Selects the TLS implementation. This is the only line to change if Deno's native TLS becomes sufficient.
 */

import { nodeTls } from "./node_tls.ts";
import type { TlsTransport } from "./tls_transport.ts";

/** The TLS transport that all comms use. */
export const tlsTransport: TlsTransport = nodeTls;
