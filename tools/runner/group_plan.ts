/** What `run_group.ts` and the `deno test` process of a group, `group_main.ts`, tell each other. */

/** The environment variable that holds the {@linkcode GroupPlan}, as JSON. */
export const PLAN_VARIABLE = "TEST_GROUP";

/** The tests that one process runs. */
export interface GroupPlan {
  /** Paths of the test modules, absolute or from the checkout's root. */
  readonly modules: readonly string[];
  /** Number of tests that earlier processes have run. */
  readonly done: number;
  /** Only tests whose name contains this text run. */
  readonly filter: string;
  /** Milliseconds after which a test fails. */
  readonly timeout: number;
  /** The file to which the process appends each {@linkcode Activity}, as a line of JSON. */
  readonly log: string;
}

/** Something that the process begins. It lasts until the next one. */
export interface Activity {
  /** The module that is loaded or tested; absent before the first test and after the last. */
  readonly module?: string;
  /** The test that runs, and its position in the group, from 0. Absent while the module loads. */
  readonly test?: { readonly name: string; readonly index: number };
  /** CPU seconds that the process, and its children that have ended, have used so far. */
  readonly cpu: number;
}
