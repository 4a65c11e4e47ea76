/** Runs the queries on one system, and checks their rows. */

import { messageOf } from "../../internal/errors.ts";
import { assertSameRows } from "../../tests/support/table/reference.ts";
import { printLine } from "../../tools/common/run.ts";
import { quantile } from "../report.ts";
import type { Data } from "./data.ts";
import type { Outcomes, Times } from "./results.ts";
import type { Run, Session } from "./session.ts";

/** What to measure. */
export interface Plan {
  readonly queries: readonly number[];
  readonly rounds: number;
  readonly data: Data;
  /** Small tables, on which a new session first runs the queries. */
  readonly warmUp: Data;
  /** The time limit of one run, in milliseconds. */
  readonly timeoutMs: number;
  /** The milliseconds after which no further query starts. */
  readonly budgetMs: number;
  /** The right rows of each query. The first system that is measured fills it. */
  readonly expected: Map<number, Run["rows"]>;
}

/** The time limit of a warm-up, which may include the start of the system. */
const WARM_UP_MS = 120_000;

/** Query 11 sorts by a value that ties, so that its order is open. */
const TIED = 11;

/**
 * Returns the median times of each query. One that fails, times out or gives other rows is reported, and the
 * next gets a new session, because the old one may still be busy.
 */
export async function measure(start: () => Promise<Session>, plan: Plan): Promise<Outcomes> {
  const [times, problems] = [new Map<number, Times>(), new Map<number, string>()];
  const due = [...plan.queries];
  let end: number | undefined;
  const isInBudget = (): boolean => due.length > 0 && performance.now() < (end ?? Infinity);
  const fail = (numbers: readonly number[], error: unknown): void => {
    printLine(`Q${numbers.join(", Q")}: ${messageOf(error).slice(-2000)}`);
    for (const number of numbers) {
      problems.set(number, messageOf(error).replace(/\.?(\n.*)?$/s, "").slice(0, 200));
    }
  };
  while (isInBudget()) {
    await using session = await start().catch((error) => fail(due.splice(0), error)) ?? undefined;
    if (session === undefined) break;
    const signal = AbortSignal.timeout(WARM_UP_MS);
    for (const number of end === undefined ? due : due.slice(0, 1)) {
      // A query that fails here is reported when it is measured.
      await session.run(number, plan.warmUp, signal).catch(() => {});
      if (signal.aborted) break;
    }
    end ??= performance.now() + plan.budgetMs;
    try {
      for (; isInBudget(); due.shift()) {
        const number = due[0] as number;
        const medians = await repeated(session, number, plan);
        times.set(number, medians);
        printLine(`Q${number}: ${medians.wall.toFixed(2)} s`);
      }
    } catch (error) {
      fail(due.splice(0, 1), error);
    }
  }
  for (const number of due) problems.set(number, `not started within ${plan.budgetMs / 1000} s`);
  return { times, problems };
}

async function repeated(session: Session, number: number, plan: Plan): Promise<Times> {
  const runs: Run[] = [];
  while (runs.length < plan.rounds) {
    const signal = AbortSignal.timeout(plan.timeoutMs);
    const run = await session.run(number, plan.data, signal).catch((cause) => {
      throw signal.aborted ? new Error(`not done within ${plan.timeoutMs / 1000} s`, { cause }) : cause;
    });
    const expected = plan.expected.getOrInsert(number, run.rows);
    try {
      assertSameRows(run.rows.map(plain), expected.map(plain), { isOrdered: number !== TIED });
    } catch (cause) {
      throw new Error(`its rows are not DuckDB's\n${messageOf(cause)}`, { cause });
    }
    runs.push(run);
  }
  const fields = (["wall", "cpu", "chain"] as const).filter((field) => runs[0]?.[field] !== undefined);
  const medians = fields.map((field) => [field, quantile(runs.map((run) => run[field] as number))]);
  return Object.fromEntries(medians);
}

/** Returns a row in the form that the peers print: without names, bigints and Dates. */
function plain(values: readonly unknown[]): Record<number, unknown> {
  return {
    ...values.map((value) =>
      value instanceof Date
        ? value.toISOString().slice(0, 10)
        : typeof value === "bigint"
        ? Number(value)
        : value
    ),
  };
}
