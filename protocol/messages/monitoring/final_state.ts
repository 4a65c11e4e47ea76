/** What a program sends to the open pages of its dashboard when it ends. */

/** The last data of a page. */
export interface FinalState {
  /** Seconds since the epoch. */
  readonly time: number;
  /** Whether a user's program served the page. Otherwise `dask dashboard` did, whose end affects no job. */
  readonly isProgram: boolean;
  /** The latest server-sent events; empty if they could not be loaded. */
  readonly events: string;
  /** The replies to the most useful requests, by path: the JSON, or why the certificate may not read it. */
  readonly replies: Readonly<Record<string, FinalReply>>;
}

/** The reply to one request. */
export type FinalReply =
  | { readonly value: unknown; readonly refusal?: undefined }
  | { readonly value?: undefined; readonly refusal: string };
