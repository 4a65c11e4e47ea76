/** The task functions of the benchmark graphs. They run on workers, so each uses only its own arguments. */

type Person = readonly [name: number, age: number];
type Sums = Readonly<Record<number, readonly [sum: number, count: number]>>;
type Counts = Readonly<Record<string, number>>;

/** The functions, by the names that graphs use for them. */
export const functions = {
  nothing: (_: number): null => null,
  tenfold: (x: number): number => 10 * x,
  increment: (x: number): number => x + 1,
  add: (x: number, y: number): number => x + y,
  sum: (xs: readonly number[]): number => xs.reduce((total, x) => total + x, 0),
  bytes: (count: number): Uint8Array => new Uint8Array(count),
  sleep: (ms: number, i: number): number => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    return i;
  },
  busy: (ms: number, i: number): number => {
    const end = performance.now() + ms;
    while (performance.now() < end);
    return i;
  },

  people: (partition: number, count: number): Person[] => {
    let random = partition + 1;
    return Array.from({ length: count }, () => {
      random = (random * 16807) % 2147483647;
      return [random % 1000, random % 97] as const;
    });
  },
  adults: (people: readonly Person[]): Person[] => people.filter(([, age]) => age > 30),
  olderPairs: (left: readonly Person[], right: readonly Person[]): number => {
    let count = 0;
    for (const [, one] of left) for (const [, other] of right) if (one > other) count++;
    return count;
  },

  readings: (hour: number, count: number): number[] => {
    let random = hour + 1;
    return Array.from({ length: count }, () => random = (random * 16807) % 2147483647);
  },
  sumBySensor: (readings: readonly number[]): Sums => {
    const sums: Record<number, [number, number]> = {};
    for (const reading of readings) {
      const sensor = sums[reading % 7] ??= [0, 0];
      sensor[0] += reading % 1000;
      sensor[1]++;
    }
    return sums;
  },
  addSums: (left: Sums, right: Sums): Sums => {
    const sums: Record<number, readonly [number, number]> = { ...left };
    for (const sensor in right) {
      const [one, two] = [sums[sensor] ?? [0, 0], right[sensor] ?? [0, 0]];
      sums[sensor] = [one[0] + two[0], one[1] + two[1]];
    }
    return sums;
  },
  means: (sums: Sums): number[] => Object.values(sums).map(([sum, count]) => Math.floor(1000 * sum / count)),

  numbers: (partition: number, count: number): number[] => {
    let random = partition + 1;
    return Array.from({ length: count }, () => random = (random * 16807) % 2147483647);
  },
  part: (numbers: readonly number[], i: number, parts: number): number[] =>
    numbers.filter((x) => x % parts === i),
  join: (parts: readonly (readonly number[])[]): number => {
    const sorted = parts.flat().sort((a, b) => a - b);
    return sorted.reduce((check, x, i) => (check + x * (i % 10)) % 1000003, 0);
  },

  texts: (partition: number, count: number): string[] => {
    let random = partition + 1;
    const word = () => {
      random = (random * 16807) % 2147483647;
      return `w${random % 5000}`;
    };
    return Array.from({ length: count }, () => Array.from({ length: 100 }, word).join(" "));
  },
  countWords: (texts: readonly string[]): Counts => {
    const counts: Record<string, number> = {};
    for (const text of texts) for (const word of text.split(" ")) counts[word] = (counts[word] ?? 0) + 1;
    return counts;
  },
  addCounts: (left: Counts, right: Counts): Counts => {
    const counts: Record<string, number> = { ...left };
    for (const word in right) counts[word] = (counts[word] ?? 0) + (right[word] ?? 0);
    return counts;
  },
  rate: (texts: readonly string[], counts: Counts): number => {
    let sum = 0;
    for (const text of texts) for (const word of text.split(" ")) sum += counts[word] ?? 0;
    return sum;
  },
};
