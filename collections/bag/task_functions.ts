/** Makes the functions of `tasks/tasks.ts` into delayed functions. */

import { type TaskFunctions, taskFunctionsOf } from "../common/task_functions.ts";
import type * as tasks from "./tasks/tasks.ts";

/** The tasks of Bags. */
export const taskFunction: TaskFunctions<typeof tasks> = taskFunctionsOf("bag");
