/**
 * Expands keys with dots into nested sections, so that a file can name a setting as the manual does:
 * `distributed.admin.log-format: json`.
 */

import { DEFAULTS, FREE_SECTIONS } from "./defaults.ts";
import { type ConfigSection, isSection, plainPath, SettingsTree } from "./settings_tree.ts";

/** Sections whose keys are names that may contain dots, such as those of loggers and resources. */
const OF_NAMES: readonly string[] = [...FREE_SECTIONS, "logging"];
/** Top-level sections that this package reads. Keys of other packages are left as they are. */
const OWN: readonly string[] = [...Object.keys(DEFAULTS), "logging"];

/** Returns `section` with dotted keys expanded. Of two spellings of one setting, the later wins. */
export function withNestedKeys(section: ConfigSection, parents: readonly string[] = []): ConfigSection {
  if (OF_NAMES.includes(plainPath(parents.join(".")))) return section;
  const tree = new SettingsTree();
  for (const [key, value] of Object.entries(section)) {
    const [name = "", ...rest] = key.split(".");
    if (!OWN.includes(parents[0] ?? name)) {
      tree.merge({ [key]: value }, "");
      continue;
    }
    const inner = rest.length === 0 ? value : { [rest.join(".")]: value };
    tree.merge({ [name]: isSection(inner) ? withNestedKeys(inner, [...parents, name]) : inner }, "");
  }
  return tree.root;
}
