/** Whole clusters inside a test: real connections, real threads, states validated after every stimulus. */

import {
  Client,
  type ClientOptions,
  Nanny,
  type NannyOptions,
  Scheduler,
  type SchedulerOptions,
  Security,
  type TlsRole,
  Worker,
  type WorkerOptions,
} from "../../../mod.ts";

/** A running cluster. Disposing it closes everything, and cancels unfinished tasks. */
export interface TestCluster extends AsyncDisposable {
  /** Certificates of all roles; absent on `tcp`, and where each has its own. */
  readonly security: Security | undefined;
  /** The scheduler. */
  readonly scheduler: Scheduler;
  /** Its workers, in order of their names `w0`, `w1`, … */
  readonly workers: Worker[];
  /** A client of it. */
  readonly client: Client;
  /** One more client. */
  connect(options?: ClientOptions): Promise<Client>;
  /** One more worker. */
  addWorker(options?: WorkerOptions): Promise<Worker>;
  /** One more worker, in a process under a nanny. */
  addNanny(options?: NannyOptions): Promise<Nanny>;
}

/** How a cluster is started. */
export interface TestClusterOptions {
  /** Number of workers at the start. @default {2} */
  readonly nWorkers?: number;
  /** Threads of each. @default {1} */
  readonly nthreads?: number;
  /** Scheme of all connections. @default {"tls"} */
  readonly protocol?: "tcp" | "tls";
  /** More options of the scheduler. */
  readonly scheduler?: SchedulerOptions;
  /** The certificates of each role. Default: one record of `Security.temporary` for all. */
  readonly securityOf?: (role: TlsRole) => Promise<Security>;
}

/** Starts a scheduler, `nWorkers` workers of one thread each, and a client on loopback. */
export async function startCluster(options: TestClusterOptions = {}): Promise<TestCluster> {
  const { nWorkers = 2, nthreads = 1, protocol = "tls", securityOf } = options;
  await using cleanup = new AsyncDisposableStack();
  const stack = cleanup.use(new AsyncDisposableStack());
  const security = protocol === "tls" && securityOf === undefined ? await Security.temporary() : undefined;
  const secured = async (role: TlsRole) => {
    const record = security ?? await securityOf?.(role);
    return record === undefined ? {} : { security: record };
  };
  const scheduler = stack.use(
    await Scheduler.start({
      host: "127.0.0.1",
      port: 0,
      protocol,
      validate: true,
      ...await secured("scheduler"),
      ...options.scheduler,
    }),
  );
  const workers: Worker[] = [];
  const addWorker = async (given: WorkerOptions = {}) => {
    const name = `w${workers.length}`;
    const worker = stack.use(
      await Worker.start(scheduler.address, {
        name,
        nthreads,
        validate: true,
        ...await secured("worker"),
        ...given,
      }),
    );
    workers.push(worker);
    return worker;
  };
  const addNanny = async (given: NannyOptions = {}) =>
    stack.use(await Nanny.start(scheduler.address, { nthreads, ...await secured("worker"), ...given }));
  for (let i = 0; i < nWorkers; i++) await addWorker();
  const connect = async (given: ClientOptions = {}) =>
    stack.adopt(
      await Client.connect(scheduler.address, { ...await secured("client"), ...given }),
      (client) => client.close({ cancel: true }),
    );
  const client = await connect();
  await client.waitForWorkers(nWorkers);
  cleanup.move();
  return {
    security,
    scheduler,
    workers,
    client,
    connect,
    addWorker,
    addNanny,
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}
