/** The ways in which a worker can leave the cluster, for the log and the dashboard. */

/** Each way, with its description and whether it is a failure. */
export const DEPARTURES = {
  closed: { hasDied: false, reason: "it was closed" },
  retired: { hasDied: false, reason: "it was retired" },
  revoked: { hasDied: false, reason: "it was revoked" },
  disconnected: {
    hasDied: true,
    reason: "its connection broke: the process was killed or crashed, or the network failed",
  },
  memory: { hasDied: true, reason: "its nanny killed it for exceeding its memory limit" },
  silent: { hasDied: true, reason: "it stopped sending heartbeats" },
  absent: { hasDied: true, reason: "it did not rejoin after the scheduler's restart" },
} as const;

/** How a worker left. */
export type Departure = keyof typeof DEPARTURES;
