/** The commands `dask job list`, `show` and `cancel`. */

import { printable } from "../../../internal/escape_for_display.ts";
import { JOB_STATES } from "../../../protocol/messages/monitoring/jobs.ts";
import { SCHEDULER_OPERATIONS } from "../../../protocol/messages/requests/scheduler_operations.ts";
import { choiceFrom, type Flags, wholeNumber } from "../../flags/flags.ts";
import { asciiJson } from "../../program/json.ts";
import { printText } from "../../program/run_as_process.ts";
import { parseCommand, type Subcommand } from "../subcommand.ts";
import { jobTable, jobText, stateText } from "../job_text.ts";
import { askOn, askScheduler, reachOwnScheduler } from "../scheduler_requests.ts";

const { list_jobs: listJobs, get_job: getJob, cancel_job: cancelJob } = SCHEDULER_OPERATIONS;

/** Default and maximum number of jobs in a list. */
const [LISTED, LISTED_MAX] = [50, 100_000];

const JSON_FLAG: Flags = { json: { type: "boolean", help: "Print JSON" } };

const LIST_FLAGS: Flags = {
  state: { type: "string", value: "STATE", help: `Only jobs in this state: ${JOB_STATES.join(", ")}` },
  limit: { type: "string", value: "N", help: `Maximum number of jobs [${LISTED}]` },
  ...JSON_FLAG,
};

/** Explains the operand JOB in `--help`. */
export const ABOUT_JOB =
  "JOB is an id, the start of one, or a name, which means the newest job of that name.";

/** The `job list` command. */
export const LIST: Subcommand = {
  about: "The running jobs, then those that have ended, newest first",
  run: async (args) => {
    const target = await parseCommand("job list", `${LIST.about}.`, args, { flags: LIST_FLAGS });
    if (target === undefined) return;
    const { on, text: { state, limit = String(LISTED) } } = target.flags;
    const list = await askScheduler(target, listJobs, {
      offset: 0,
      limit: wholeNumber("limit", limit, 1, LISTED_MAX),
      state: state === undefined ? null : choiceFrom("state", state, JOB_STATES),
    });
    if (on["json"] === true) return printText(asciiJson(list));
    printText(`${list.total === 0 ? "No jobs" : jobTable(list, Date.now() / 1000)}\n`);
  },
};

/** The `job show` command. */
export const SHOW: Subcommand = {
  about: "A job's state, its counts and times by function, its slowest tasks and its errors",
  run: async (args) => {
    const about = `${SHOW.about}.\n${ABOUT_JOB}`;
    const target = await parseCommand("job show", about, args, { flags: JSON_FLAG, operand: "JOB" });
    if (target === undefined) return;
    const job = await askScheduler(target, getJob, { job: target.operand });
    printText(target.flags.on["json"] === true ? asciiJson(job) : jobText(job, Date.now() / 1000));
  },
};

/** The `job cancel` command. */
export const CANCEL: Subcommand = {
  about: "Cancels a running job with its tasks",
  run: async (args) => {
    const about = `${CANCEL.about}.\nJOB is an id, the start of one, or the name of one running job.`;
    const target = await parseCommand("job cancel", about, args, { operand: "JOB" });
    if (target === undefined) return;
    const { operand, timeoutMs } = target;
    await using comm = await reachOwnScheduler(target);
    const running = await askOn(
      comm,
      listJobs,
      { offset: 0, limit: LISTED_MAX, state: "running" },
      timeoutMs,
    );
    const jobs = running.jobs.filter(({ name }) => name === operand);
    if (jobs.length > 1) {
      const found = jobTable({ jobs, total: jobs.length }, Date.now() / 1000);
      throw new Error(
        `${jobs.length} running jobs have the name "${operand}". Give the id of one:\n\n${found}`,
      );
    }
    const job = await askOn(comm, cancelJob, { job: jobs[0]?.id ?? operand }, timeoutMs);
    const title = `Job ${job.id} (${job.name})`;
    if (job.state !== "cancelled") throw new Error(`${title} has already ended: ${stateText(job)}`);
    printText(`${printable(`${title} was ${stateText(job)}`)}\n`);
  },
};
