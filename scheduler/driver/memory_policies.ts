/**
 * Parses the setting `active-memory-manager.policies`, which names Python classes. This scheduler implements
 * the two policies that ship with Dask: `ReduceReplicas` and `RetireWorker`.
 */

import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { isRecord } from "../../protocol/messages/types/field_validators.ts";
import type { MemoryPolicies } from "../extensions/memory_manager/memory_manager.ts";

const KEY = "distributed.scheduler.active-memory-manager.policies";
const MODULE = "distributed.active_memory_manager.";

/**
 * Reads the active memory manager's policies from the configuration.
 *
 * @throws {ConfigError} If a policy is unknown, or has wrong arguments.
 */
export function memoryPolicies(config: Config): MemoryPolicies {
  const given: unknown = config.get(KEY) ?? [];
  const refuse = (what: string) => new ConfigError(`"${KEY}" ${what} (${config.origin(KEY)})`);
  if (!Array.isArray(given)) throw refuse("must be a list of policies");
  let reducesReplicas = false;
  const emptied: string[] = [];
  for (const policy of given) {
    const { class: name, ...options } = isRecord(policy) ? policy : {};
    if (typeof name !== "string") {
      throw refuse(`must be a list of records such as { class: ${MODULE}ReduceReplicas }`);
    }
    const { address, ...others } = options;
    const known = name.startsWith(MODULE) ? name.slice(MODULE.length) : undefined;
    if (known === "ReduceReplicas" && Object.keys(options).length === 0) reducesReplicas = true;
    else if (known === "RetireWorker" && typeof address === "string" && Object.keys(others).length === 0) {
      emptied.push(address);
    } else if (known === "ReduceReplicas") {
      throw refuse("must not give ReduceReplicas any arguments");
    } else if (known === "RetireWorker") {
      throw refuse("must give RetireWorker the address of a worker, and nothing else");
    } else {
      throw refuse(
        `has "${name}", but this scheduler cannot run custom Python policies; it supports ${MODULE}ReduceReplicas and ` +
          `${MODULE}RetireWorker`,
      );
    }
  }
  return { reducesReplicas, emptied };
}
