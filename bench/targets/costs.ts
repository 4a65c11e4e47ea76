/**
 * Targets for what a task costs all roles: beside the first version, and with TLS beside without.
 *
 * @module
 */

import { run } from "../../tools/run.ts";
import { type Protocol, PROTOCOLS } from "../clusters.ts";
import { revisionToRun, type Side, type Spent, spentInTurn } from "../processor_time.ts";
import { PAGE, quantile, replaceSection } from "../report.ts";
import { tlsTable } from "../tls_cost.ts";
import { once, type Rows, type Setting } from "./family.ts";
import { figure, overLinks, smaller } from "./judge.ts";

/** Revision of version 0.1.0. */
const FIRST_VERSION = "edd1511";

/** Whether the checkout has that revision; a shallow clone has not. */
async function hasFirstVersion(): Promise<boolean> {
  const options = { cwd: new URL("../../", import.meta.url), quiet: true };
  const found = await run(["git", "cat-file", "-e", `${FIRST_VERSION}^{commit}`], options).catch(() =>
    undefined
  );
  return found?.code === 0;
}

/** Processor time and the cost of TLS, from the same rounds of map + gather. */
export function costs(
  { isQuick, rounds, wanted, writes, certificates, loadBefore }: Setting,
  stack: AsyncDisposableStack,
): Rows {
  const sizes = isQuick ? { tasks: 500, warmUp: 1, rounds: 1 } : { tasks: 10_000, warmUp: 3, rounds: 7 };
  const clusters = isQuick ? 1 : 2 * rounds;
  const measured = once(async () => {
    const sides: Side[] = PROTOCOLS.map((protocol) => ({ protocol }));
    if (wanted.has("cpu") && await hasFirstVersion()) {
      const { root } = await revisionToRun(FIRST_VERSION, stack);
      sides.push(...PROTOCOLS.map((protocol) => ({ protocol, root })));
    }
    // Clusters of one kind differ by a tenth, by what V8 happens to compile: more rounds don't even that out.
    const sets: Spent[][] = [];
    const turns = { workload: "mapGather", certificates, ...sizes };
    while (sets.length < clusters) {
      // The cluster that starts first tends to be the slower one, so the order changes.
      const isReversed = sets.length % 2 === 1;
      const spent = await spentInTurn(isReversed ? sides.toReversed() : sides, turns);
      sets.push(isReversed ? spent.toReversed() : spent);
    }
    return (link: Protocol, isFirst = false) => {
      const side = sides.findIndex(({ protocol, root }) =>
        protocol === link && (root !== undefined) === isFirst
      );
      return sets.flatMap((set) => set[side] ?? []);
    };
  });

  return {
    cpu: async () => {
      const spent = await measured();
      return [{
        what: "processor time of all roles per small task",
        target: "≤ 0.59× that of version 0.1.0: 70 µs where that takes 119",
        readings: overLinks((link) => {
          const [now = [], first = []] = [false, true].map((isFirst) =>
            spent(link, isFirst).map(({ total }) => total)
          );
          const ours = quantile(now);
          if (first.length > 0) return smaller(ours, quantile(first), "µs", 70 / 119);
          return { value: NaN, text: `${figure(ours)} µs, and this clone lacks revision ${FIRST_VERSION}` };
        }),
      }];
    },

    tls: async () => {
      const spent = await measured();
      const [tls = [], tcp = []] = PROTOCOLS.map((link) =>
        spent(link).flatMap(({ lasted }) => lasted).map((us) => us * sizes.tasks / 1e6)
      );
      if (writes) {
        await replaceSection(PAGE, "tls", await tlsTable({ tls, tcp }, sizes.tasks, clusters, loadBefore));
      }
      const value = quantile(tls.map((seconds, i) => (tcp[i] ?? NaN) / seconds));
      const rates = [tls, tcp].map((seconds) => figure(sizes.tasks / quantile(seconds))).join(" against ");
      return [{
        what: `map + gather of ${figure(sizes.tasks)} tasks, tls against tcp, round by round`,
        target: "≥ 90 %",
        readings: [{ value, text: `${figure(100 * value)} % (${rates} tasks/s)`, isReached: value >= 0.9 }],
      }];
    },
  };
}
