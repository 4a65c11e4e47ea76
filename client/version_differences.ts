/**
 * Formats the warning about mismatched package versions in a cluster.
 *
 * @module
 */

import type { Versions } from "../protocol/messages/types/facts.ts";
import type { ClusterVersions } from "./cluster_view.ts";

/** Returns one line for each package with more than one version; an empty string if all versions match. */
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

/** Maximum number of roles that are listed per version. */
const SHOWN_MAX = 3;

function shown(roles: readonly string[]): string {
  const more = roles.length - SHOWN_MAX;
  return more > 0 ? `${roles.slice(0, SHOWN_MAX).join(", ")} and ${more} more` : roles.join(", ");
}
