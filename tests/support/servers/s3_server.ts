/** A real S3 server on loopback: rclone, which `tools/setup/prepare.ts` installs. It checks signatures. */

import { existsSync } from "node:fs";
import { cacheFolder } from "../../../tools/setup/cache_folder.ts";
import { TestProcess } from "../processes.ts";

/** The pinned version of rclone. */
export const RCLONE_VERSION = "1.73.3";
/** Path of the program. */
export const RCLONE: string = `${cacheFolder()}/dask-distributed/rclone-${RCLONE_VERSION}/bin/rclone`;
/** Whether the program is installed. */
export const HAS_S3_SERVER: boolean = existsSync(RCLONE);

/** The credentials that the server accepts, as environment variables. */
export const S3_CREDENTIALS = {
  AWS_ACCESS_KEY_ID: "test-key-id",
  AWS_SECRET_ACCESS_KEY: "test-secret",
} as const;

/** Serves each sub-folder of `folder` as a bucket, until the result is disposed. */
export async function startS3Server(
  folder: string,
  { isAnonymous = false } = {},
): Promise<{ endpoint: string } & AsyncDisposable> {
  const key = isAnonymous ? [] : ["--auth-key", Object.values(S3_CREDENTIALS).join(",")];
  const process = new TestProcess({
    command: [RCLONE, "serve", "s3", folder, "--addr", "127.0.0.1:0", ...key, "--config", ""],
    name: "rclone",
  });
  try {
    const [endpoint] = await process.line(/http:\/\/127\.0\.0\.1:\d+/);
    return { endpoint, [Symbol.asyncDispose]: () => process[Symbol.asyncDispose]() };
  } catch (error) {
    await process[Symbol.asyncDispose]();
    throw error;
  }
}
