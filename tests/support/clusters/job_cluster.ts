/** A cluster of processes with `authorization` and a journal, for tests of `dask job submit`. */

import { fileURLToPath } from "node:url";
import { connect } from "../../../comm/core/connect.ts";
import { loadCommOptions } from "../../../comm/core/options_from_config.ts";
import { call } from "../../../comm/rpc/send_recv.ts";
import type { JobRecord } from "../../../protocol/messages/monitoring/jobs.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import type { FieldsOf, Operation } from "../../../protocol/messages/types/operation_table.ts";
import { configOf } from "../../../runtime/config/load.ts";
import { Folder } from "../files/files.ts";
import { RuledPki, RULES } from "../pki/authorization_rules.ts";
import { roleCommand, runToEnd, startRole, TestProcess } from "../processes.ts";
import { schedulerAddress } from "./role_processes.ts";

/** The holders of certificates, with their organizational units in `RULES`. */
const UNITS = { scheduler: "schedulers", worker: "workers", admin: "admins", ann: "users", bob: "users" };
type Holder = keyof typeof UNITS;

const entry = (path: string) => fileURLToPath(new URL(`../../../${path}`, import.meta.url));

/** The cluster. Its workers have no client certificate. */
export class JobCluster implements AsyncDisposable {
  readonly #stack = new AsyncDisposableStack();
  readonly #folder = this.#stack.use(new Folder());
  /** The submitters' working directory. Its `deno.json` maps `@dask/distributed` to this checkout. */
  readonly project: string = `${this.#folder.path}/project`;
  /** The certificates, in PEM. */
  readonly certificates: Partial<Record<Holder, string>> = {};
  address = "";
  scheduler!: TestProcess;

  static async start(): Promise<JobCluster> {
    await using stack = new AsyncDisposableStack();
    const cluster = stack.use(new JobCluster());
    const pki = await RuledPki.make();
    for (const [name, unit] of Object.entries(UNITS)) {
      const pair = await pki.pair(unit, name);
      cluster.certificates[name as Holder] = pair.cert;
      const role = name === "scheduler" || name === "worker" ? name : "client";
      const tls = { "ca-file": pki.ca.pem, authorization: RULES, [role]: { cert: pair.cert, key: pair.key } };
      cluster.#folder.file(`${name}.yaml`, JSON.stringify({ distributed: { comm: { tls } } }));
    }
    const imports = { "@dask/distributed": entry("mod.ts"), "@dask/distributed/bag": entry("bag.ts") };
    cluster.write("deno.json", JSON.stringify({ imports: { ...imports, "lib/": "./lib/" }, lock: false }));
    Deno.mkdirSync(cluster.path("state"));
    await cluster.startScheduler();
    stack.move();
    return cluster;
  }

  /** Returns the path of a file beside the project, such as `ann.yaml`, or `state/recording`. */
  path(name: string): string {
    return `${this.#folder.path}/${name}`;
  }

  /** Writes a file of the project. */
  write(name: string, content: string): string {
    return this.#folder.file(`project/${name}`, content);
  }

  /** Starts the scheduler, or starts it again at its address. */
  async startScheduler(): Promise<void> {
    const port = this.address === "" ? "0" : new URL(this.address).port;
    const state = this.path("state");
    const args = ["--host", "127.0.0.1", "--port", port, "--config", this.path("scheduler.yaml")];
    const files = [
      "--journal",
      `${state}/journal.db`,
      ...port === "0" ? ["--record", `${state}/recording`] : [],
    ];
    this.scheduler = this.#stack.use(
      startRole("scheduler.ts", [...args, ...files], [`--allow-write=${state}`]),
    );
    this.address = await schedulerAddress(this.scheduler);
  }

  /** Starts a worker without a nanny, which has these permissions besides `net` and `read`. */
  async startWorker(
    permissions: readonly string[],
    flags: readonly string[] = [],
    env: Readonly<Record<string, string>> = {},
  ): Promise<TestProcess> {
    const args = [
      this.address,
      "--no-nanny",
      "--nthreads",
      "1",
      "--config",
      this.path("worker.yaml"),
      ...flags,
    ];
    const worker = this.#stack.use(startRole("worker.ts", args, permissions, env));
    await worker.line(/Registered to:/);
    return worker;
  }

  #submission(args: readonly string[], user: Holder, env: Readonly<Record<string, string>> = {}) {
    const [file = "", ...rest] = args;
    const own = ["job", "submit", file, this.address, "--config", this.path(`${user}.yaml`), ...rest];
    return { command: roleCommand("dask.ts", own, ["--allow-run", "--allow-env"]), cwd: this.project, env };
  }

  /** Runs `dask job submit FILE ARGS` to its end. */
  submit(args: readonly string[], env?: Readonly<Record<string, string>>): ReturnType<typeof runToEnd> {
    return runToEnd(this.#submission(args, "ann", env));
  }

  /** Starts `dask job submit FILE --wait ARGS`. */
  follow(file: string, args: readonly string[] = [], user: Holder = "ann"): TestProcess {
    return this.#stack.use(new TestProcess(this.#submission([file, "--wait", ...args], user)));
  }

  /** Sends one request to the scheduler. */
  async ask<Request, Reply>(
    user: Holder,
    operation: Operation<Request, Reply>,
    fields: FieldsOf<Request>,
  ): Promise<Reply> {
    const role = user === "worker" ? user : "client";
    const options = await loadCommOptions(undefined, role, configOf(this.path(`${user}.yaml`)));
    await using comm = await connect(this.address, options);
    return await call(comm, operation, fields);
  }

  /** Returns the record of a job. */
  record(job: string): Promise<JobRecord> {
    return this.ask("bob", SCHEDULER_OPERATIONS.get_job, { job });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync();
  }
}
