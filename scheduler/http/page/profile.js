/**
 * The view Profile: samples the running tasks, and shows their calls. Its parameter `job` or `key` narrows
 * that to a job or a task. Sampling slows tasks down, so only a button starts it, and never a link.
 */

import { showFlameGraph } from "./flame_graph.js";
import { href, parseRoute, target } from "./route.js";
import { clockTime, createElement, seconds, select } from "./tools.js";
import { jobLink, link, note } from "./widgets.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").ProfilePage} ProfilePage */
/** @typedef {import("./route.js").Route["query"]} Query */

/**
 * The latest sampling. It has neither `page` nor `failure` while it lasts.
 *
 * @typedef {object} Sampling
 * @property {string} fragment The view that shows it.
 * @property {number} time Its start, in seconds since the epoch.
 * @property {ProfilePage} [page]
 * @property {string} [file] URL of its `.cpuprofile`.
 * @property {string} [failure] Why there are no samples.
 */

const SAMPLING_SECONDS = 5;

/** @type {Sampling | undefined} */
let latest;
/** @type {ProfilePage | undefined} */
let drawn;

/**
 * Returns a button that takes a profile, and opens this view.
 *
 * @param {Query} query What to sample.
 */
export function profileButton({ job = "", key = "" }) {
  const value = href("profile", "", { job, key });
  const attributes = { class: "profile", value, disabled: isSampling() ? "" : undefined };
  return createElement("button", attributes, `Profile for ${SAMPLING_SECONDS} s`);
}

/**
 * Makes those buttons work.
 *
 * @param {() => void} onChange Called when a sampling starts or ends.
 */
export function handleProfileButtons(onChange) {
  document.addEventListener("click", async ({ target: button }) => {
    if (!(button instanceof HTMLButtonElement && button.matches(".profile")) || isSampling()) return;
    URL.revokeObjectURL(latest?.file ?? "");
    const started = latest = { fragment: button.value, time: Date.now() / 1000 };
    location.hash = button.value;
    onChange();
    const outcome = await sample(parseRoute(started.fragment).query)
      .catch((/** @type {Error} */ error) => ({ failure: error.message }));
    latest = { ...started, ...outcome };
    onChange();
  });
}

function isSampling() {
  return latest !== undefined && latest.page === undefined && latest.failure === undefined;
}

/** @param {Query} query */
async function sample(query) {
  const response = await fetch(target("profile", { ...query, seconds: String(SAMPLING_SECONDS) }), {
    method: "POST",
    headers: { "content-type": "application/json" },
  });
  if (!response.ok) throw new Error((await response.text()).trim());
  const page = /** @type {ProfilePage} */ (await response.json());
  const blob = new Blob([JSON.stringify(page.profile)], { type: "application/octet-stream" });
  return { page, file: URL.createObjectURL(blob) };
}

/** @type {import("./router.js").View} */
export const profileView = {
  tab: "overview",
  render({ query: { job = "", key = "" } }, _, present) {
    const own = latest?.fragment === href("profile", "", { job, key }) ? latest : undefined;
    select("#flame-panel").hidden = own?.page === undefined;
    if (own?.page !== drawn) showFlameGraph((drawn = own?.page)?.profile);
    const subject = key
      ? ["the task ", link(href("task", key), key)]
      : job
      ? ["the job ", jobLink(present?.jobs.find(({ id }) => id === job) ?? { id: job, name: "" })]
      : ["all running tasks"];
    return [
      createElement(
        "div",
        { class: "title" },
        createElement("h2", {}, "Profile of ", ...subject),
        profileButton({ job, key }),
      ),
      createElement("div", { role: "status" }, ...outcomeOf(own)),
    ];
  },
};

/** @param {Sampling | undefined} sampling */
function outcomeOf(sampling) {
  if (sampling === undefined) return [note("Shows in which functions the running tasks compute")];
  const { time, page, file, failure = "Sampling the running tasks …" } = sampling;
  const paragraph = (/** @type {string} */ text) => createElement("p", {}, text);
  if (page === undefined) return failure.split("\n").map(paragraph);
  const download = `dask-${new Date(time * 1000).toISOString().slice(0, 19).replaceAll(":", "")}.cpuprofile`;
  const computed = seconds((page.profile.endTime - page.profile.startTime) / 1e6);
  return [
    ...page.notes.map(paragraph),
    note(
      `${computed} of computing in all threads, sampled at ${clockTime(time)}. `,
      createElement("a", { href: file, download }, "Save for Chrome's DevTools or VS Code"),
    ),
  ];
}
