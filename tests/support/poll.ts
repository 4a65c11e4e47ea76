/** Waits for a state that no event announces. Where there is an event, wait for that. */

/** Resolves when `holds` returns true. */
export async function pollUntil(holds: () => boolean, pauseMs = 5): Promise<void> {
  while (!holds()) await new Promise((resolve) => setTimeout(resolve, pauseMs));
}
