/**
 * Tells which versions differ in a cluster.
 *
 * @module
 */

import type { Versions } from "../protocol/messages/types/facts.ts";
import type { ClusterVersions } from "./cluster_view.ts";

/** Returns a line for each package of which there are several versions; empty if there is none. */
export function differences({ scheduler, workers, client }: ClusterVersions): string {
  const roles: [name: string, versions: Versions][] = [
    ["client", client],
    ["scheduler", scheduler],
    ...Object.entries(workers),
  ];
  const found = roles.flatMap(([role, { packages }]) => {
    return Object.entries(packages).map(([name, version]) => ({ name, version: version ?? "none", role }));
  });
  const lines = Array.from(Map.groupBy(found, ({ name }) => name), ([name, same]) => {
    const parts = Array.from(Map.groupBy(same, ({ version }) => version), ([version, holders]) => {
      return `${version} (${shown(holders.map(({ role }) => role))})`;
    });
    return parts.length > 1 ? [`  ${name}: ${parts.join(", ")}`] : [];
  }).flat();
  return lines.length === 0 ? "" : `Versions differ in the cluster:\n${lines.join("\n")}`;
}

/** Names of roles that are shown. */
const SHOWN_MAX = 3;

function shown(roles: readonly string[]): string {
  const more = roles.length - SHOWN_MAX;
  return more > 0 ? `${roles.slice(0, SHOWN_MAX).join(", ")} and ${more} more` : roles.join(", ");
}
