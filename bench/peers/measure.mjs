// The workload of every system: single tasks one after the other, then many at once. Prints seconds as JSON.

const SINGLE = 500;
const MANY = 10_000;
const ROUNDS = 3;

/**
 * @param {(x: number) => Promise<number>} one
 * @param {(xs: number[]) => Promise<number[]>} many
 */
export async function measure(one, many) {
  let used = 0;
  const single = [];
  for (let i = 0; i < SINGLE; i++) {
    const x = used++;
    const start = performance.now();
    const y = await one(x);
    single.push((performance.now() - start) / 1000);
    if (y !== x + 1) throw new Error(`A task returned ${y} for ${x}`);
  }
  const rounds = [];
  for (let i = 0; i < ROUNDS; i++) {
    const xs = Array.from({ length: MANY }, () => used++);
    const start = performance.now();
    const ys = await many(xs);
    rounds.push((performance.now() - start) / 1000);
    if (!ys.every((y, i) => y === xs[i] + 1)) throw new Error("A task returned something else");
  }
  console.log(JSON.stringify({ single, many: rounds.map((seconds) => MANY / seconds) }));
}
