/**
 * Settings that Dask has renamed (`dask/config.py`, `deprecations`). The old names still work, with a
 * warning.
 */

import { getLogger, logOnce } from "./logging.ts";
import type { ConfigLayer } from "./config.ts";
import type { ConfigValue } from "./python_literal.ts";
import { canonicalName, type ConfigSection, emptySection, isSection } from "./settings_tree.ts";

const logger = getLogger("distributed.config");

/** New name by old name, of the settings that matter here. */
const RENAMED: Readonly<Record<string, string>> = {
  "allowed-failures": "distributed.scheduler.allowed-failures",
  "bandwidth": "distributed.scheduler.bandwidth",
  "default-data-size": "distributed.scheduler.default-data-size",
  "work-stealing": "distributed.scheduler.work-stealing",
  "worker-ttl": "distributed.scheduler.worker-ttl",
  "multiprocessing-method": "distributed.worker.multiprocessing-method",
  "use-file-locking": "distributed.worker.use-file-locking",
  "profile-interval": "distributed.worker.profile.interval",
  "profile-cycle-interval": "distributed.worker.profile.cycle",
  "worker-memory-target": "distributed.worker.memory.target",
  "worker-memory-spill": "distributed.worker.memory.spill",
  "worker-memory-pause": "distributed.worker.memory.pause",
  "worker-memory-terminate": "distributed.worker.memory.terminate",
  "heartbeat-interval": "distributed.client.heartbeat",
  "compression": "distributed.comm.compression",
  "connect-timeout": "distributed.comm.timeouts.connect",
  "tcp-timeout": "distributed.comm.timeouts.tcp",
  "default-scheme": "distributed.comm.default-scheme",
  "socket-backlog": "distributed.comm.socket-backlog",
  "diagnostics-link": "distributed.dashboard.link",
  "tick-time": "distributed.admin.tick.interval",
  "tick-maximum-delay": "distributed.admin.tick.limit",
  "log-length": "distributed.admin.log-length",
  "log-format": "distributed.admin.log-format",
  "pdb-on-err": "distributed.admin.pdb-on-err",
  "transition-log-length": "distributed.admin.low-level-log-length",
  "distributed.scheduler.transition-log-length": "distributed.admin.low-level-log-length",
  "distributed.scheduler.events-log-length": "distributed.admin.low-level-log-length",
  "recent-messages-log-length": "distributed.admin.low-level-log-length",
  "distributed.comm.recent-messages-log-length": "distributed.admin.low-level-log-length",
};

/** Returns the layer with deprecated names replaced by the new ones, and logs a warning for each. */
export function withNewNames({ source, settings }: ConfigLayer): ConfigLayer {
  let renamed = settings;
  for (const [old, name] of Object.entries(RENAMED)) {
    const value = take(settings, old.split("."));
    if (value === undefined) continue;
    logOnce(
      `Configuration key "${old}" has been deprecated. Please use "${name}" instead (${source})`,
      (line) => logger.warning(line),
    );
    renamed = put(without(renamed, old.split(".")), name.split("."), value);
  }
  return renamed === settings ? { source, settings } : { source, settings: renamed };
}

function take(section: ConfigSection, [name = "", ...rest]: readonly string[]): ConfigValue | undefined {
  const key = canonicalName(name, section);
  const value = Object.hasOwn(section, key) ? section[key] : undefined;
  if (rest.length === 0) return value;
  return isSection(value) ? take(value, rest) : undefined;
}

function without(section: ConfigSection, [name = "", ...rest]: readonly string[]): ConfigSection {
  const copy: ConfigSection = Object.assign(emptySection(), section);
  const key = canonicalName(name, copy);
  const inner = copy[key];
  if (rest.length === 0) delete copy[key];
  else if (isSection(inner)) copy[key] = without(inner, rest);
  return copy;
}

/** Sets a value, overwriting any given under the new name: in Dask, the old name takes precedence. */
function put(
  section: ConfigSection,
  [name = "", ...rest]: readonly string[],
  value: ConfigValue,
): ConfigSection {
  const copy: ConfigSection = Object.assign(emptySection(), section);
  const key = canonicalName(name, copy);
  const inner = copy[key];
  if (rest.length === 0) copy[key] = value;
  else copy[key] = put(isSection(inner) ? inner : emptySection(), rest, value);
  return copy;
}
