/**
 * Converts the options and errors of tasks to their stored forms, and back. Each field is copied by name, so
 * that a change of the state machine's types can't change the file format unnoticed.
 */

import { assert } from "../../../../internal/assert.ts";
import type { ClientId } from "../../../../protocol/messages/types/field_validators.ts";
import type { RetryPolicy } from "../../../../protocol/messages/types/retry_policy.ts";
import type { FailureFact, LimitFact, RetryPolicyFact, TaskOptionsFact } from "../../model/journal_facts.ts";
import {
  type LimitSpec,
  limitSpecOf,
  TaskDetails,
  type TaskFailure,
} from "../../model/records/task_details.ts";

/** Returns the stored form of the options with which tasks were submitted. */
export function optionsFact(details: TaskDetails): TaskOptionsFact {
  const { retryPolicy, limit } = details;
  return {
    submitter: details.submitter,
    annotations: details.annotations,
    retries: details.retries,
    retryPolicy: retryPolicy === null ? null : retryPolicyFact(retryPolicy),
    limit: limit === null ? null : limitFact(limit),
    restrictions: details.restrictions,
    looseRestrictions: details.looseRestrictions,
    resources: details.resources,
    isActor: details.isActor,
    isPure: details.isPure,
    submitterIdentity: details.submitterIdentity,
  };
}

/** Reverses {@linkcode optionsFact}. */
export function restoredOptions(fact: TaskOptionsFact): TaskDetails {
  const details = new TaskDetails(fact.submitter, fact.annotations);
  details.retries = fact.retries;
  details.retryPolicy = fact.retryPolicy === null ? null : restoredRetryPolicy(fact.retryPolicy);
  details.limit = fact.limit === null ? null : restoredLimit(fact.limit, fact.submitter);
  details.restrictions = fact.restrictions;
  details.looseRestrictions = fact.looseRestrictions;
  details.resources = fact.resources;
  details.isActor = fact.isActor;
  details.isPure = fact.isPure ?? false;
  details.submitterIdentity = fact.submitterIdentity ?? null;
  return details;
}

/** Returns the stored form of a task's error. */
export function failureFact({ culprit, exception, traceback, worker, attempt }: TaskFailure): FailureFact {
  return { culprit, exception, traceback, worker: worker ?? null, attempt: attempt ?? null };
}

/** Reverses {@linkcode failureFact}. */
export function restoredFailure(
  { culprit, exception, traceback, worker, attempt }: FailureFact,
): TaskFailure {
  return {
    culprit,
    exception,
    traceback,
    ...worker !== null && { worker },
    ...attempt !== null && { attempt },
  };
}

function retryPolicyFact({ delay, factor, max_delay, jitter, errors }: RetryPolicy): RetryPolicyFact {
  return { delay, factor, maxDelay: max_delay, jitter, errors: errors ?? null };
}

function restoredRetryPolicy({ delay, factor, maxDelay, jitter, errors }: RetryPolicyFact): RetryPolicy {
  return { delay, factor, max_delay: maxDelay, jitter, ...errors !== null && { errors } };
}

function limitFact({ name, rate, concurrency }: LimitSpec): LimitFact {
  return { name: name ?? null, rate: rate ?? null, concurrency: concurrency ?? null };
}

function restoredLimit({ name, rate, concurrency }: LimitFact, submitter: ClientId | null): LimitSpec {
  assert(submitter !== null, "A task has a limit, but no client submitted it");
  return limitSpecOf({
    ...name !== null && { name },
    ...rate !== null && { rate },
    ...concurrency !== null && { concurrency },
  }, submitter);
}
