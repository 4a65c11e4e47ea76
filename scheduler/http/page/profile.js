/** The button that samples the running tasks, and downloads the profile. */

import { target } from "./route.js";
import { createElement, select, setText } from "./tools.js";

const [button, outcome] = [/** @type {HTMLButtonElement} */ (select("#profile")), select("#profile-outcome")];

/** Makes the button work. */
export function offerProfile() {
  button.addEventListener("click", async () => {
    button.disabled = true;
    show("Sampling the running tasks …");
    try {
      show(await download());
    } catch (error) {
      show(`No profile: ${/** @type {Error} */ (error).message}`, "bad");
    }
    button.disabled = false;
  });
}

/** Returns what to tell the user. */
async function download() {
  const response = await fetch(target("profile", { seconds: button.value }), {
    method: "POST",
    headers: { "content-type": "application/json" },
  });
  if (!response.ok) throw new Error((await response.text()).trim());
  const { profile, notes } = /** @type {{ profile: unknown, notes: string[] }} */ (await response.json());
  const name = `dask-${new Date().toISOString().slice(0, 19).replaceAll(":", "")}.cpuprofile`;
  const url = URL.createObjectURL(new Blob([JSON.stringify(profile)], { type: "application/octet-stream" }));
  createElement("a", { href: url, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(url), 60_000); // the download reads it after `click` has returned
  return [`Saved ${name}, for Chrome's DevTools or VS Code`, ...notes].join(". ");
}

/**
 * @param {string} text
 * @param {string} [style]
 */
function show(text, style = "") {
  setText(outcome, text);
  outcome.className = `note ${style}`;
}
