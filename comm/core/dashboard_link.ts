/** Formats the dashboard URL that is shown to users (the setting `distributed.dashboard.link`). */

import type { Config } from "../../runtime/config/config.ts";
import { ConfigError } from "../../runtime/config/errors.ts";
import { runtime } from "../../internal/js_runtime_compat.ts";

const LINK = "distributed.dashboard.link";

/**
 * Returns a function that rewrites the dashboard's URL with the configured template, for users who reach it
 * through a proxy (`distributed/utils.py`, `format_dashboard_link`); undefined if no template is set.
 * `{scheme}`, `{host}` and `{port}` come from the URL; other placeholders are environment variables.
 *
 * @throws {ConfigError} If such a variable is not set, or the permission to read it is missing.
 */
export function dashboardLinks(config: Config): ((url: string) => string) | undefined {
  const template = config.isGiven(LINK) ? config.text(LINK) : undefined;
  if (template === undefined) return undefined;
  const parts = template.split(/(\{\{|\}\}|\{[^{}]*\})/).map((part, at) => {
    if (at % 2 === 0) return part;
    const name = part.slice(1, -1);
    if (name === "") return part.charAt(0); // `{{` or `}}` stands for a literal brace
    return OF_URL[name] ?? variableIn(config, name);
  });
  return (url) => parts.map((part) => typeof part === "string" ? part : part(new URL(url))).join("");
}

/**
 * Functions that compute each placeholder from the dashboard's URL. `URL` leaves the port empty if it is the
 * scheme's default, so `port` falls back to 443 or 80.
 */
const OF_URL: Readonly<Record<string, (url: URL) => string>> = {
  scheme: ({ protocol }) => protocol.slice(0, -1),
  host: ({ hostname }) => hostname,
  port: ({ port, protocol }) => port || (protocol === "https:" ? "443" : "80"),
};

function variableIn(config: Config, name: string): string {
  if (!runtime.may({ name: "env", variable: name })) {
    throw linkError(config, `needs the environment variable "${name}": add --allow-env=${name}`);
  }
  const value = runtime.variable(name);
  if (value !== undefined) return value;
  throw linkError(
    config,
    `contains the placeholder "{${name}}", but the environment variable "${name}" is not set`,
  );
}

function linkError(config: Config, reason: string): ConfigError {
  return new ConfigError(`"${LINK}" ${reason} (${config.origin(LINK)})`);
}
