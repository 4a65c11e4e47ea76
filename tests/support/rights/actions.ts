/** The requests that belong to each row of the table of rights in `docs/operations/security.md`. */

import { PAGE_FILES } from "../../../scheduler/http/page/file_names.ts";

/**
 * The names of an action's requests, separated by spaces: operations, HTTP paths, and messages of a client's
 * stream after `>`. A suffix after `:` selects a second sample of the same request.
 */
export interface Action {
  readonly scheduler?: string;
  /** TypeScript's and Python's. */
  readonly worker?: string;
  readonly nanny?: string;
}

export const READ_RESULTS = "Fetch results";
export const READ_PRIVATE = "Read a job's output, errors and inputs";
export const REPLAY = "Replay a task";

/** By the text with which the row begins. */
export const ACTIONS: Readonly<Record<string, Action>> = {
  "Ask a server who it is": {
    scheduler: "close echo identity who_has",
    worker: "close echo identity ping",
    nanny: "close echo identity",
  },
  "See the cluster's state": {
    scheduler:
      `register-client client_pulse links dashboard ncores ncores_running has_what who_has:all processing
      get_task_prefix_states wait_for_workers events nbytes get_task_status get_story performance explain
      similar_keys check_idle workers_to_close adaptive_target unfinished_tasks wanted_by_others
      get_task_stream get_task_stream_index versions call_stack profile list_jobs get_job feed
      subscribe_worker_status
      >heartbeat-client >exit-code >close-client >close-stream >subscribe-topic >unsubscribe-topic
      / ${PAGE_FILES.map((name) => `/${name}`).join(" ")} /events /ending /health /health/ready /metrics
      /dashboard/updates.json /dashboard/latest.json /dashboard/graph.json /dashboard/jobs.json
      /dashboard/job.json /dashboard/tasks.json /dashboard/task.json /dashboard/topics.json
      /dashboard/links.json /json/index.html /json/identity.json /json/counts.json
      /api/v1 /api/v1/get_workers /api/v1/adaptive_target /api/v1/check_idle
      /info /info.css /info/main/workers.html /info/worker/*.html /info/task/*.html /info/call-stacks/*.html
      /info/call-stack/*.html`,
    worker: `links keys call_stack profile get_monitor_info versions
      / /status /health /health/ready /metrics /info.css /json/identity.json`,
    nanny: "links",
  },
  "Run and profile tasks": {
    scheduler: `scatter update_data actor_execute replicate rebalance list_files submit_job
      profile_tasks start_task_metadata stop_task_metadata memory_sampler_start memory_sampler_stop
      multi_lock_acquire multi_lock_release event_wait event_set event_clear event_is_set variable_set
      variable_get queue_create queue_put queue_get queue_qsize publish_put publish_wait_flush publish_get
      publish_list publish_delete set_metadata get_metadata log_event get_error_cause
      >update-graph >update-data >cancel-keys >report-key >client-desires-keys >client-needs-keys
      >client-releases-keys >client-releases-functions >reads-checked >positions-located >variable_delete
      >variable-future-received-confirm >variable-get-ended >queue_release >queue-future-release
      >queue-get-ended >publish_flush_batched_send /dashboard/profile.json`,
    worker: "update_data actor_execute list_files sample_tasks",
  },
  [READ_RESULTS]: { scheduler: "gather", worker: "get_data" },
  "Use semaphores": {
    scheduler: `relay semaphore_register semaphore_acquire semaphore_refresh_leases semaphore_value
      semaphore_release semaphore_close open_channels`,
    worker: "open_channels",
  },
  [READ_PRIVATE]: {
    scheduler:
      `get_job_output explain_failure get_runspec get_job:private events:private get_task_stream:private
      feed:private >subscribe-topic:private /dashboard/output.json /dashboard/error.json /dashboard/input.json
      /dashboard/job.json:private /info/main/exceptions.html /info/task/*.html:private get_call
      get_kept_call`,
  },
  "Cancel a job": { scheduler: "cancel_job report_exit >cancel-keys:force" },
  "Retry a task": { scheduler: "retry set_restrictions" },
  [REPLAY]: { scheduler: "get_call:replay get_kept_call:replay" },
  "Read logs": {
    scheduler: `logs get_logs worker_logs list_tokens dump_state get_cluster_state dump_cluster_state_to_url
      /dashboard/log.json /dashboard/refusals.json /info/main/logs.html /info/logs/*.html`,
    worker: "get_logs dump_state get_story profile_metadata",
    nanny: "get_logs dump_state",
  },
  "Run code outside of tasks": {
    scheduler: `unknown broadcast proxy connection_stream run_function performance_report amm_handler revoke
      restart_workers /api/v1/retire_workers benchmark_hardware register_worker_plugin
      unregister_worker_plugin register_nanny_plugin unregister_nanny_plugin register_scheduler_plugin
      unregister_scheduler_plugin restart terminate`,
    worker: `unknown run run_coroutine upload_file plugin-add plugin-remove benchmark_disk benchmark_memory
      benchmark_network actor_attribute connection_stream shuffle_inputs_done shuffle_receive register-client
      register-worker terminate`,
    nanny: `unknown run connection_stream plugin_add plugin_remove kill instantiate restart close_gracefully
      terminate`,
  },
  "Retire a worker": { scheduler: "retire_workers" },
  "Register a worker": {
    scheduler: "register-worker register_nanny open_tunnel outer_hosts get_trust get_data",
  },
  "Report for a worker": {
    scheduler:
      `heartbeat_worker add_keys set_resources shuffle_get shuffle_get_or_create shuffle_restrict_task
      shuffle_barrier unregister`,
  },
  "Assign work": { worker: "check_job start_job gather free_keys" },
  "Get a worker's certificate": { scheduler: "join_cluster worker_settings" },
  "Renew that certificate": { scheduler: "renew_certificate" },
};
