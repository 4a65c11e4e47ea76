/** Where the options belong that programs often give to another call, for error messages. */

/** Options of tasks, apart from `timeout` and `signal`, which most calls have. */
export const OF_TASKS: readonly string[] = (
  "key pure cache workers allowOtherWorkers priority retries rerun resources permissions annotations " +
  "rate concurrency limitName span"
).split(" ");

/** Options of a local cluster that a client does not have. */
export const OF_LOCAL_CLUSTERS: readonly string[] = (
  "nWorkers threadsPerWorker tasksPerThread processes memoryLimit resources protocol silenceLogs executor " +
  "taskPermissions tasksPerProcess"
).split(" ");

/** Options of a client that a cluster does not have. */
export const OF_CLIENTS: readonly string[] = ["schedulerFile", "reconnect", "directToWorkers"];

const HOMES: readonly (readonly [names: readonly string[], call: (name: string) => string])[] = [
  [OF_TASKS, (name) => `client.with({ ${name} })`],
  [OF_LOCAL_CLUSTERS, (name) => `LocalCluster.start({ ${name} }) or Client.connect(undefined, { ${name} })`],
  [OF_CLIENTS, (name) => `Client.connect(address, { ${name} })`],
  [["failFast"], (name) => `client.gather(futures, { ${name} }) or progress(futures, { ${name} })`],
];

/** Returns a sentence that names the calls with this option; undefined if it is none of the above. */
export function homeOf(name: string): string | undefined {
  const calls = HOMES.filter(([names]) => names.includes(name)).map(([, call]) => call(name));
  return calls.length === 0 ? undefined : `"${name}" belongs in ${calls.join(", or in ")}`;
}
