/** TLS peers that follow none of our rules, and are as lax as `node:tls` allows. */

import { connect, createServer, type TLSSocket } from "node:tls";
import type { AddressInfo } from "node:net";
import { type KeyPair, keyPem, makeCertificate, makeKeys } from "../../../security/x509/issue_certificate.ts";
import type { TestPair } from "../pki/pki.ts";

const LAX = { rejectUnauthorized: false, checkServerIdentity: () => undefined };

/** TLS versions, as `node:tls` calls them. */
export type Version = "TLSv1.2" | "TLSv1.3";

/** Both. */
export const VERSIONS: readonly Version[] = ["TLSv1.2", "TLSv1.3"];

/** What a foreign peer does once it is connected. */
export interface ForeignClientScript {
  /** Said as soon as TLS lets it. */
  readonly words?: Uint8Array;
  /** Hangs up when it receives that. Default: never. */
  readonly until?: RegExp;
  /** Hangs up when it is aborted. */
  readonly signal?: AbortSignal;
}

/** Dials `port` as somebody else; resolves when the link has ended, with what came from the other side. */
export async function foreignClientDials(
  port: number,
  pair: Partial<TestPair>,
  version: Version,
  { words, until, signal }: ForeignClientScript = {},
): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<void>();
  let received = "";
  const socket = connect({ ...LAX, ...pair, host: "127.0.0.1", port, maxVersion: version });
  if (words !== undefined) socket.once("secureConnect", () => socket.write(words));
  socket.on("data", (bytes) => {
    received += String(bytes);
    if (until?.test(received) === true) socket.destroy();
  });
  signal?.addEventListener("abort", () => socket.destroy(), { once: true });
  socket.on("error", () => {});
  socket.on("close", () => resolve());
  await promise;
  return received;
}

/** A TLS server that does not belong to the cluster, for one test. */
export class ForeignServer implements AsyncDisposable {
  /** What was said to it. */
  readonly received: string[] = [];
  readonly #sockets = new Set<TLSSocket>();
  readonly #server: ReturnType<typeof createServer>;

  private constructor(options: Parameters<typeof createServer>[0] & object) {
    this.#server = createServer(options, (socket) => {
      this.#sockets.add(socket);
      socket.on("error", () => {});
      socket.on("data", (bytes) => this.received.push(String(bytes)));
      socket.on("close", () => this.#sockets.delete(socket));
    });
    this.#server.on("tlsClientError", (_error, socket) => socket.destroy());
  }

  /** Listens on a free port of loopback. */
  static async start(options: Parameters<typeof createServer>[0] & object): Promise<ForeignServer> {
    const foreign = new ForeignServer(options);
    const { promise, resolve } = Promise.withResolvers<void>();
    foreign.#server.listen(0, "127.0.0.1", () => resolve());
    await promise;
    return foreign;
  }

  /** Its port. */
  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Ends it and its links. */
  async [Symbol.asyncDispose](): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#server.close(() => resolve());
    for (const socket of this.#sockets) socket.destroy();
    await promise;
  }
}

/** A pair that nobody but itself signed. */
export async function selfSigned(name: string): Promise<TestPair> {
  const keys: KeyPair = await makeKeys();
  const subject = [["CN", name]] as const;
  const validity = { validFrom: new Date(Date.now() - 60_000), validTo: new Date(Date.now() + 60_000) };
  const issuer = { name: subject, keys };
  const cert = await makeCertificate({ ...validity, subject, publicKey: keys.publicKey, issuer });
  return { cert, key: await keyPem(keys) };
}
