/** Formats a worker's name and address for log lines and error messages. */

/** Returns `"alice (tls://10.0.0.1:1001)"`; only the address for a worker without a name of its own. */
export function workerLabel(name: string, address: string): string {
  return name === address ? address : `${name} (${address})`;
}
