/** One HTTPS request with a client certificate, to a role on this machine. */

import type { Security } from "../../../security/security.ts";

/** Returns the response as text, with its status line. An endless one is cut after its headers. */
export async function httpsRequest(
  port: number,
  security: Security,
  path: string,
  method = "GET",
): Promise<string> {
  const conn = await Deno.connectTls({
    hostname: "127.0.0.1",
    port,
    caCerts: [security.tlsCaFile ?? ""],
    cert: security.tlsClientCert ?? "",
    key: security.tlsClientKey ?? "",
    unsafelyDisableHostnameVerification: true, // the certificates of tests name no host
  });
  const headers =
    "Host: localhost\r\nConnection: close\r\nContent-Type: application/json\r\nContent-Length: 0";
  await conn.write(new TextEncoder().encode(`${method} ${path} HTTP/1.1\r\n${headers}\r\n\r\n`));
  const decoder = new TextDecoder();
  let response = "";
  for await (const chunk of conn.readable) { // closes the connection
    response += decoder.decode(chunk, { stream: true });
    if (response.includes("content-type: text/event-stream")) break;
  }
  return response;
}
