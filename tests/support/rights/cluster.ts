/** A cluster with a certificate of each kind, from `dask certs` and `dask token`, and one user's work. */

import type { Comm } from "../../../comm/core/comm.ts";
import { connect } from "../../../comm/core/connect.ts";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import { HttpListener } from "../../../comm/http/listener.ts";
import { Client, Scheduler, type Security, Worker, type WorkerOptions } from "../../../mod.ts";
import { decodeToken } from "../../../security/join/token.ts";
import { fingerprint256, parseCertificate } from "../../../security/x509/certificate.ts";
import { Folder } from "../files/files.ts";
import { join } from "../peers/token_holder.ts";
import { dask } from "../stored.ts";

/** Texts that occur only in the owner's results, and in the output, errors and inputs of its tasks. */
export const [RESULT, PRIVATE] = ["marked-result", "marked-private"];
/** The owner's job, and its failed task. The samples of requests use this key. */
export const [JOB, FAILED] = ["report", "inc-1"];

/** The holder of a certificate. */
export interface Caller {
  readonly name: string;
  /** The words of the manual's table that describe it. */
  readonly words: readonly string[];
  readonly cert: string;
  readonly key: string;
  /** The id with which a token or a joined worker asks for certificates. */
  readonly id?: string | undefined;
}

/** A server with the paths that its HTTP port serves. */
export interface Served<Role> {
  readonly role: Role;
  readonly port: number;
  readonly routes: readonly (readonly [path: string, method: string])[];
}

/** Disposing of it closes all roles, and removes the certificates. */
export class RightsCluster implements AsyncDisposable {
  readonly #stack = new AsyncDisposableStack();
  readonly folder = this.#stack.use(new Folder());
  /** The administrator is last, so that the others have been refused before it ends a role. */
  callers: readonly Caller[] = [];
  scheduler!: Served<Scheduler>;
  ordinary!: Served<Worker>;
  joined!: Served<Worker>;
  owner!: Client;
  token = "";
  /** Callers trust both roots and have no rules, so that only the server refuses. */
  roots: string[] = [];

  static async start(): Promise<RightsCluster> {
    await using stack = new AsyncDisposableStack();
    const cluster = stack.use(new RightsCluster());
    await cluster.#start();
    await cluster.#work();
    stack.move();
    return cluster;
  }

  get address(): string {
    return this.scheduler.role.address;
  }

  /** Returns the path of a file that `dask certs` wrote. */
  file(name: string): string {
    return `${this.folder.path}/${name}`;
  }

  async dial(address: string, caller: Caller): Promise<Comm> {
    return await connect(address, { ...await loadCommOptions(this.#security(caller), "client"), tries: 1 });
  }

  /** Starts a job of the owner. */
  job(name: string): Promise<Client> {
    return Client.connect(this.address, { config: this.file("ann.yaml"), name });
  }

  /** Starts a worker with the caller's certificate. It runs the barrier of a shuffle named by its address. */
  async workerOf(caller: Caller, stack: AsyncDisposableStack): Promise<string> {
    const { address } = stack.use(
      await Worker.start(this.address, { ...LOCAL, security: this.#security(caller) }),
    );
    const barrier = this.owner.with({ key: `shuffle-barrier-${address}`, workers: [address] });
    stack.use(barrier.submit(() => new Promise(() => setInterval(() => {}, 1000))));
    await this.roundTrip();
    return address;
  }

  /** Resolves when the owner and the scheduler have each other's earlier messages. */
  async roundTrip(): Promise<void> {
    await this.owner.with({ workers: ["ordinary"] }).submit(() => 0).result();
  }

  #security({ cert, key }: Caller): Security {
    const tlsCaFile = this.roots.join("");
    return { tlsCaFile, tlsClientCert: cert, tlsClientKey: key, tlsWorkerCert: cert, tlsWorkerKey: key };
  }

  async #start(): Promise<void> {
    const read = (name: string) => Deno.readTextFileSync(this.file(name));
    const pair = (name: string) => ({ cert: read(`${name}.pem`), key: read(`${name}.key`) });
    await dask("certs", this.folder.path);
    await Promise.all(
      Object.entries({ ann: "submit", bob: "submit", leaked: "submit", eve: "observe" })
        .map(([name, level]) => dask("certs", this.folder.path, "--pair", name, "--access", level)),
    );
    this.roots = [read("ca.pem"), read("worker-issuer.pem")];
    const config = this.file("scheduler.yaml");
    const leaked = fingerprint256(parseCertificate(pair("leaked").cert).raw);
    // The table has a column for Python workers, which the revocation would keep out.
    const lines = `$&$1  revoked: ["${leaked}"]\n$1  unsafe-python-workers: true\n`;
    Deno.writeTextFileSync(
      config,
      read("scheduler.yaml").replace(/^( +)tls:\n/m, lines),
    );
    this.scheduler = await this.#serve(() =>
      Scheduler.start({ host: "127.0.0.1", port: 0, config, dashboardAddress: "127.0.0.1:0" })
    );
    const token = async (...flags: string[]) =>
      (await dask("token", "--config", config, "--address", new URL(this.address).host, ...flags)).trim();
    const tokens = await Promise.all([token(), token("--allow-submit"), token("--allow-submit")]);
    this.token = tokens[0];
    const worker = (address: string | undefined, options: WorkerOptions) =>
      this.#serve(() => Worker.start(address, { ...LOCAL, dashboardAddress: "127.0.0.1:0", ...options }));
    this.ordinary = await worker(this.address, { name: "ordinary", config: this.file("worker.yaml") });
    this.joined = await worker(undefined, { name: "joined", join: this.token });

    const member = async (token: string) => {
      const { id, security: { tlsWorkerCert: cert = "", tlsWorkerKey: key = "", tlsClientCert = "" } } =
        await join(this.address, token);
      return { worker: { id, cert, key }, tasks: { cert: tlsClientCert, key } };
    };
    const [plain, submitting, revoked] = [
      await member(tokens[0]),
      await member(tokens[1]),
      await member(tokens[2]),
    ];
    await dask(
      "revoke",
      revoked.worker.id,
      this.address,
      "--config",
      this.file("client.yaml"),
      "--timeout=2m",
    );
    const credential = (token: string) => {
      const { cert, key, id } = decodeToken(token);
      return { cert, key, id };
    };
    const submit = ["observe", "submit"];
    this.callers = [
      { name: "revoked worker", words: [], ...revoked.worker },
      { name: "revoked worker's tasks", words: [], ...revoked.tasks },
      { name: "revoked worker's token", words: [], ...credential(tokens[2]) },
      { name: "token", words: ["token"], ...credential(this.token) },
      { name: "observer", words: ["observe"], ...pair("eve") },
      { name: "joined worker", words: ["worker", "joined"], ...plain.worker },
      { name: "joined worker's tasks", words: submit, ...submitting.tasks },
      { name: "revoked user", words: ["CA"], ...pair("leaked") },
      { name: "worker", words: ["worker", "CA"], ...pair("worker") },
      { name: "other user", words: [...submit, "CA"], ...pair("bob") },
      { name: "owner", words: [...submit, "owner", "CA"], ...pair("ann") },
      { name: "administrator", words: [...submit, "administer", "CA"], ...pair("client") },
    ];
  }

  /** Starts a role, and notes the routes that it gives its HTTP listener, so that none can be left out. */
  async #serve<Role extends AsyncDisposable>(start: () => Promise<Role>): Promise<Served<Role>> {
    const { start: listen } = HttpListener;
    let served: Omit<Served<Role>, "role"> = { port: 0, routes: [] };
    HttpListener.start = async (routes, options) => {
      const listener = await listen(routes, options);
      const paths = Object.entries(routes).map(([path, { method = "GET" }]) => [path, method] as const);
      served = { port: listener.port, routes: paths };
      return listener;
    };
    try {
      return { role: this.#stack.use(await start()), ...served };
    } finally {
      HttpListener.start = listen;
    }
  }

  /** Leaves a result on each worker, and a failed task. The workers get these after the revocation. */
  async #work(): Promise<void> {
    const owner = this.owner = this.#stack.use(await this.job(JOB));
    await owner.getTaskStream(); // recording begins with the first request
    for (const name of ["ordinary", "joined"]) {
      const result = this.#stack.use(
        owner.with({ key: name, workers: [name] }).submit(() => ["marked", "result"].join("-")),
      );
      await result.result();
    }
    await using lines = await owner.consoleLines();
    const failed = this.#stack.use(
      owner.with({ key: FAILED, workers: ["ordinary"] }).submit((text: string) => {
        // deno-lint-ignore no-console
        console.log(text);
        throw new Error(text);
      }, PRIVATE),
    );
    await Promise.all([failed.exception(), lines.next()]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}

/** Options of a small worker on loopback. */
export const LOCAL = { host: "127.0.0.1", nthreads: 1 } as const;
