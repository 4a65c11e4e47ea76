/** Checks the client that a collection is made with. */

import { Client, type Submitter } from "../../client/client.ts";
import { SessionSubmitter, withoutOptions } from "../../client/submitter.ts";
import { wrongArgument } from "../../internal/errors.ts";
import type { Validator } from "../../internal/options/validators.ts";
import { checkArgument } from "../../runtime/options/options.ts";

const CLIENT: Validator = {
  wanted: "a Client, or the result of client.with(options)",
  accepts: (value) => value instanceof Client || value instanceof SessionSubmitter,
};

/** Returns `client`, or throws a `TypeError` if it can't run a collection. */
export function submitterOf(what: string, client: Submitter): Submitter {
  checkArgument(what, "client", client, CLIENT);
  const [, { key, rerun }] = withoutOptions(client, ["key", "rerun"]);
  if (rerun === false) {
    throw wrongArgument(
      `${what} does not support the task option "rerun: false", because it computes partitions again as it ` +
        "needs them. Make the calls with client.with({ rerun: false }).map or mapStream",
    );
  }
  if (key !== undefined) {
    throw wrongArgument(`${what} does not support the task option "key", because it runs many tasks`);
  }
  return client;
}
