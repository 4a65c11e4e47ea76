/** "Did you mean" suggestions: finds the known name that is closest to a misspelled one. */

/** Minimum length at which a name is matched as a prefix of a known name. */
const PREFIX_MIN = 4;

/**
 * Returns the shortest of `names` that starts with `name`, or else the closest one that differs in at most a
 * third of the letters. Returns undefined if none is close.
 */
export function nearest(name: string, names: readonly string[]): string | undefined {
  const wanted = normalized(name);
  const longer = wanted.length < PREFIX_MIN ? [] : names.filter((one) => normalized(one).startsWith(wanted));
  if (longer.length > 0) return longer.reduce((best, one) => one.length < best.length ? one : best);
  let best: string | undefined;
  let bestDistance = Math.max(1, Math.floor(wanted.length / 3)) + 1;
  for (const candidate of names) {
    const distance = editDistance(wanted, normalized(candidate));
    if (distance < bestDistance) {
      best = candidate;
      bestDistance = distance;
    }
  }
  return best;
}

/** Ignores case and separators, so that Dask's `tls_ca_file` matches `tlsCaFile`. */
function normalized(name: string): string {
  return name.replaceAll(/[-_]/g, "").toLowerCase();
}

/** Returns the Levenshtein distance: the number of letters that are replaced, left out or added. */
export function editDistance(a: string, b: string): number {
  let row = Array.from({ length: b.length + 1 }, (_, column) => column);
  for (let i = 1; i <= a.length; i++) {
    const next = [i];
    for (let j = 1; j <= b.length; j++) {
      const replaced = (row[j - 1] ?? 0) + (a[i - 1] === b[j - 1] ? 0 : 1);
      next.push(Math.min(replaced, (row[j] ?? 0) + 1, (next[j - 1] ?? 0) + 1));
    }
    row = next;
  }
  return row[b.length] ?? 0;
}
