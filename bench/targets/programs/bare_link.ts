/**
 * Links with mutual TLS for the programs that do without this package. They check nothing beyond the chain.
 *
 * @module
 */

import { connect, type ConnectionOptions, createServer, type TLSSocket } from "node:tls";

function filesOf(folder: string, role: string) {
  const read = (name: string) => Deno.readTextFileSync(`${folder}/${name}`);
  return { ca: [read("ca.pem")], cert: read(`${role}.pem`), key: read(`${role}.key`) };
}

/** Prints a line. */
export function print(line: string): void {
  Deno.stdout.writeSync(new TextEncoder().encode(`${line}\n`));
}

/** Listens on loopback with the scheduler's certificate of `folder`. Returns the port. */
export function listen(folder: string, onLink: (link: TLSSocket) => void): Promise<number> {
  const options = { ...filesOf(folder, "scheduler"), requestCert: true, rejectUnauthorized: true };
  const server = createServer(options, (link) => onLink(link.setNoDelay(true).on("error", () => {})));
  return new Promise((resolve) =>
    server.listen(0, "127.0.0.1", () => resolve((server.address() as { port: number }).port))
  );
}

/** Connects with the client's certificate of `folder`. The process fails if the link ends. */
export function dial(folder: string, port: number, more: ConnectionOptions = {}): Promise<TLSSocket> {
  const to = { host: "127.0.0.1", port, checkServerIdentity: () => undefined };
  const link = connect({ ...to, ...filesOf(folder, "client"), ...more }).setNoDelay(true);
  link.on("close", () => Deno.exit(1)); // an error is thrown before that
  return new Promise((resolve) => link.once("secureConnect", () => resolve(link)));
}
