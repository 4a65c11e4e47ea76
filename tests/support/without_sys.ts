/** Options of a test that runs without `--allow-sys`, so that outer variables can't be read. */
export const WITHOUT_SYS = {
  permissions: { read: true, write: true, net: true, env: true, run: true, import: true, sys: false },
} as const;
