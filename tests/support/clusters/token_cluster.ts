/** A scheduler in the test's process that lets workers join by token, with an administrator's client. */

import { connect } from "../../../comm/core/connect.ts";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import { ConnectionPool } from "../../../comm/rpc/pool.ts";
import {
  Client,
  Scheduler,
  type SchedulerOptions,
  type Security,
  Worker,
  type WorkerOptions,
} from "../../../mod.ts";
import { JOIN_OPERATIONS } from "../../../protocol/messages/requests/joining.ts";
import type { Address } from "../../../protocol/messages/types/field_validators.ts";
import { Config } from "../../../runtime/config/config.ts";
import { Folder } from "../files/files.ts";
import { JoinPki } from "../pki/join_pki.ts";

/** Options of {@linkcode TokenCluster.start}. */
export interface TokenClusterOptions {
  /** Whether the scheduler has authorization rules. Workers and clients have none of their own. */
  readonly rules?: boolean;
  /** Whether the scheduler has a journal. */
  readonly journal?: boolean;
}

/** Disposing of it closes its client, workers and scheduler, and removes the folder. */
export class TokenCluster implements AsyncDisposable {
  readonly pki: JoinPki;
  readonly folder: Folder;
  scheduler!: Scheduler;
  client!: Client;
  readonly #stack = new AsyncDisposableStack();
  readonly #options: SchedulerOptions;

  private constructor(pki: JoinPki, { rules, journal }: TokenClusterOptions) {
    this.pki = pki;
    this.folder = this.#stack.use(new Folder());
    this.#options = {
      host: "127.0.0.1",
      security: { ...pki.security, ...rules && { authorization: pki.rules } },
      ...journal && { journal: `${this.folder.path}/journal.db` },
    };
  }

  static async start(options: TokenClusterOptions = {}): Promise<TokenCluster> {
    await using stack = new AsyncDisposableStack();
    const cluster = stack.use(new TokenCluster(await JoinPki.make(), options));
    cluster.scheduler = await Scheduler.start({ ...cluster.#options, port: 0 });
    cluster.#stack.defer(() => cluster.scheduler.close());
    cluster.client = await Client.connect(cluster.address, { security: cluster.pki.security });
    stack.move();
    return cluster;
  }

  get address(): Address {
    return this.scheduler.address;
  }

  /** Starts a new scheduler at the address of the last one, which must have closed. */
  async startSchedulerAgain(): Promise<void> {
    this.scheduler = await Scheduler.start({ ...this.#options, port: Number(new URL(this.address).port) });
  }

  /** Returns the text of a new token. */
  token(options?: Parameters<JoinPki["token"]>[1]): Promise<string> {
    return this.pki.token(this.address, options);
  }

  /** Starts a worker with one thread, which joins unless it gets `security`. */
  async worker(options: WorkerOptions): Promise<Worker> {
    const address = options.security?.tlsCaFile === undefined ? undefined : this.address;
    return this.#stack.use(await Worker.start(address, { nthreads: 1, ...options }));
  }

  /** Revokes a worker by its name or id. */
  async revoke(name: string): Promise<void> {
    await using pool = new ConnectionPool(await loadCommOptions(this.pki.security, "client", new Config()));
    await pool.call(this.address, JOIN_OPERATIONS.revoke, { kind: "worker", name });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await using _rest = this.#stack;
    await this.client?.close();
  }
}

/**
 * Returns whether the worker or nanny at `address` accepts a connection with this certificate.
 *
 * @param roots The worker issuer, without which the caller would refuse a joined worker.
 */
export async function accepts(
  address: Address,
  security: Security,
  role: "client" | "worker",
  ...roots: string[]
): Promise<boolean> {
  const options = { ...await loadCommOptions(security, role, new Config()), tries: 1 };
  options.context?.receive({ revoked: [], roots });
  const comm = await connect(address, options).catch(() => undefined);
  await comm?.close();
  return comm !== undefined;
}

/** Returns the first id of a joined worker in `text`. */
export function workerIdIn(text: string | undefined): string {
  const [id] = /worker-[0-9a-f]{12}-[0-9a-f]{12}/.exec(text ?? "") ?? [];
  if (id === undefined) throw new Error(`There is no worker id in: ${text}`);
  return id;
}
