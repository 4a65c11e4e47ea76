/** Runs requests to a store a few at a time. */

const CONCURRENCY = 16;

/** Returns the results in order. No operation outlives a failure. */
export async function mapConcurrently<T, R>(
  items: readonly T[],
  operation: (item: T) => Promise<R>,
): Promise<R[]> {
  const results: R[] = [];
  for (let start = 0; start < items.length; start += CONCURRENCY) {
    for (const outcome of await Promise.allSettled(items.slice(start, start + CONCURRENCY).map(operation))) {
      if (outcome.status === "rejected") throw outcome.reason;
      results.push(outcome.value);
    }
  }
  return results;
}
