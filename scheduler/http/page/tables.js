/** The dashboard's table views: workers, task search, task details, logs, and connections. */

import {
  bytes,
  clockTime,
  compareNames,
  counted,
  createElement,
  fetchJson,
  number,
  seconds,
  select,
  setText,
} from "./tools.js";

/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").Present} Present */
/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").TaskList} TaskList */
/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").TaskPage} TaskPage */
/** @typedef {import("../../../protocol/messages/monitoring/dashboard_data.ts").RelatedTasks} RelatedTasks */
/** @typedef {import("../../../protocol/messages/monitoring/cluster_info.ts").SecurityFacts} SecurityFacts */
/** @typedef {import("../../../protocol/messages/monitoring/cluster_info.ts").ConnectionInfo} ConnectionInfo */
/** @typedef {import("../../../protocol/values/errors/remote_error.ts").RemoteErrorInfo} RemoteErrorInfo */
/** @typedef {import("./tools.js").Child} Child */

/** Maximum number of worker rows. The filter finds the others. */
const ROWS = 200;

/**
 * @param {readonly string[]} heads
 * @param {readonly (readonly Child[])[]} rows
 */
function table(heads, rows) {
  return createElement(
    "table",
    {},
    createElement(
      "thead",
      {},
      createElement("tr", {}, ...heads.map((head) => createElement("th", { scope: "col" }, head))),
    ),
    createElement(
      "tbody",
      {},
      ...rows.map((row) => createElement("tr", {}, ...row.map((cell) => createElement("td", {}, cell)))),
    ),
  );
}

/**
 * @type {readonly [
 *   string, keyof Present["workers"], (value: never, workers: Present["workers"], i: number) => string
 * ][]}
 */
const COLUMNS = [
  ["Name", "name", (/** @type {string} */ name) => name],
  ["Status", "status", (/** @type {string} */ status) => status],
  ["Threads", "threads", number],
  ["Tasks", "processing", (_, workers, i) => taskCounts(workers, i)],
  ["Work assigned", "occupancy", seconds],
  ["CPU", "cpu", (/** @type {number} */ cpu) => `${number(cpu)} %`],
  ["Memory", "managed", (_, workers, i) => {
    const limit = workers.limit[i];
    return `${bytes(memoryOf(workers, i))}${limit ? ` of ${bytes(limit)}` : ""}`;
  }],
  ["Results", "results", number],
  ["On disk", "spilled", bytes],
  ["Data fetched", "fetched", bytes],
  ["Tasks handed over", "returned", number],
  ["Last seen", "silence", (/** @type {number} */ silence) => `${seconds(silence)} ago`],
  ["Address", "address", (/** @type {string} */ address) => address],
];

/**
 * @param {Present["workers"]} workers
 * @param {number} i
 */
function memoryOf({ managed, unmanaged, recent }, i) {
  return (managed[i] ?? 0) + (unmanaged[i] ?? 0) + (recent[i] ?? 0);
}

/**
 * Describes the tasks that are assigned to a worker.
 *
 * @param {Present["workers"]} workers
 * @param {number} i
 */
export function taskCounts({ processing, running }, i) {
  const next = (processing[i] ?? 0) - (running[i] ?? 0);
  return `${number(running[i] ?? 0)} running${next > 0 ? `, ${number(next)} next in line` : ""}`;
}

/**
 * Compares two workers by what the sorted column shows.
 *
 * @param {Present["workers"]} workers
 * @param {number} a
 * @param {number} b
 */
function order(workers, a, b) {
  if (sortedBy === "managed") return memoryOf(workers, a) - memoryOf(workers, b);
  const [left, right] = [workers[sortedBy][a], workers[sortedBy][b]];
  if (typeof left === "number" && typeof right === "number") return left - right;
  return compareNames(String(left), String(right));
}

/** @type {keyof Present["workers"]} */
let sortedBy = "name";
let isDescending = false;
/** @type {Present | undefined} */
let latest;

const workerTable = /** @type {HTMLTableElement} */ (select("#workers table"));
const filter = /** @type {HTMLInputElement} */ (select("#worker-filter"));
const workerBody = createElement("tbody");
const heads = COLUMNS.map(([head, column]) => {
  const button = createElement("button", {}, head);
  button.addEventListener("click", () => {
    isDescending = sortedBy === column ? !isDescending : column !== "name";
    sortedBy = column;
    drawWorkers();
  });
  return createElement("th", { scope: "col" }, button);
});
workerTable.append(createElement("thead", {}, createElement("tr", {}, ...heads)), workerBody);
filter.addEventListener("input", () => drawWorkers());

/** @param {Present} [present] */
export function drawWorkers(present = latest) {
  latest = present;
  if (present === undefined) return;
  const { workers, workerCount } = present;
  const among = workerCount > workers.name.length
    ? ` among the first ${number(workers.name.length)} of ${number(workerCount)}`
    : "";
  const first = `; showing the first ${ROWS}`;
  const text = filter.value.toLowerCase();
  const found = [...workers.name.keys()]
    .filter((i) => `${workers.name[i]} ${workers.address[i]}`.toLowerCase().includes(text))
    .sort((a, b) => order(workers, a, b) * (isDescending ? -1 : 1));
  setText(
    select("#workers .note"),
    workers.name.length === 0
      ? "No workers yet"
      : `${counted(found.length, "worker")}${among}${found.length > ROWS ? first : ""}`,
  );
  heads.forEach((head, i) => {
    const isSorted = COLUMNS[i]?.[1] === sortedBy;
    head.setAttribute("aria-sort", isSorted ? isDescending ? "descending" : "ascending" : "none");
  });
  // Reuse the rows: rebuilding the table every second would clear the user's text selection.
  const rows = found.slice(0, ROWS);
  while (workerBody.rows.length > rows.length) workerBody.deleteRow(-1);
  while (workerBody.rows.length < rows.length) {
    workerBody.append(createElement("tr", {}, ...COLUMNS.map(() => createElement("td"))));
  }
  rows.forEach((i, at) => {
    COLUMNS.forEach(([, column, text], cell) => {
      const element = workerBody.rows[at]?.cells[cell];
      if (element === undefined) return;
      const value = text(/** @type {never} */ (workers[column][i]), workers, i);
      if (column === "name") {
        writeLink(element, value, `#tasks?worker=${encodeURIComponent(workers.address[i] ?? "")}`);
      } else setText(element, value);
    });
  });
}

/**
 * @param {HTMLElement} cell
 * @param {string} text
 * @param {string} href
 */
function writeLink(cell, text, href) {
  const link = cell.querySelector("a") ?? createElement("a");
  if (link.parentElement === null) cell.append(link);
  setText(link, text);
  if (link.getAttribute("href") !== href) link.setAttribute("href", href);
}

const taskForm = /** @type {HTMLFormElement} */ (select("#tasks form"));
taskForm.addEventListener("submit", (event) => {
  event.preventDefault();
  const { text, state } = Object.fromEntries(new FormData(taskForm));
  const before = location.hash;
  location.hash = `tasks?${new URLSearchParams({ text: String(text), state: String(state) })}`;
  if (location.hash === before) dispatchEvent(new Event("hashchange")); // repeat the same search
});

/** @param {URLSearchParams} query */
export async function showTasks(query) {
  for (const name of ["text", "state"]) {
    const field = /** @type {HTMLInputElement} */ (taskForm.elements.namedItem(name));
    field.value = query.get(name) ?? "";
  }
  const worker = query.get("worker");
  const { tasks, isPart } = /** @type {TaskList} */ (await fetchJson("tasks", Object.fromEntries(query)));
  const where = worker === null ? "" : ` on ${worker}`;
  select("#found").replaceChildren(
    createElement(
      "p",
      {},
      tasks.length === 0
        ? isPart
          ? `None found${where}, but there are too many tasks to search them all: select a state, or enter the whole key`
          : `No such task${where}`
        : `${isPart ? "The first " : ""}${counted(tasks.length, "task")}${where}`,
    ),
    ...tasks.length === 0 ? [] : [table(
      ["Key", "State", "Worker", "Size"],
      tasks.map(({ key, text, state, worker, nbytes }) => [
        taskLink(key, text),
        stateMark(state),
        worker,
        nbytes < 0 ? "" : bytes(nbytes),
      ]),
    )],
  );
}

/**
 * @param {string} key
 * @param {string} text
 */
function taskLink(key, text) {
  return createElement("a", { href: `#task/${encodeURIComponent(key)}` }, text);
}

/** @param {string | null} state */
function stateMark(state) {
  return createElement("span", { class: `state ${state}` }, state ?? "unknown");
}

/** Labels of the task fields that are shown. */
const TASK_FIELDS = /** @type {Record<string, string>} */ ({
  prefix: "Function",
  nbytes: "Result size",
  processing_on: "Assigned to",
  priority: "Priority",
  retries: "Retries left",
  failures: "Failed runs",
  suspicious: "Workers that died running it",
  exception_blame: "Failed because of",
  worker_restrictions: "Worker restrictions",
  resource_restrictions: "Resources",
});

/** The data last rendered on the task page. Re-rendering unchanged data would reset the scroll position. */
let renderedData = "";

/** @param {string} key */
export async function showTask(key) {
  const page = /** @type {TaskPage} */ (await fetchJson("task", { key }));
  const text = key + JSON.stringify(page);
  if (text === renderedData) return;
  renderedData = text;
  const { explanation, facts, clients, holders, dependencies, dependents, story } = page;
  const { state, reason, blockers, workers } = explanation;
  const listed = Object.entries(TASK_FIELDS).map(([name, text]) => {
    const value = facts[name] || "";
    return [text, name === "nbytes" && value !== "" ? bytes(Number(value)) : String(value)];
  });
  select("#task").replaceChildren(
    createElement(
      "section",
      { class: "panel" },
      createElement("h2", {}, page.text),
      createElement("p", { class: "answer" }, stateMark(state), ` ${reason}`),
      createElement(
        "dl",
        {},
        ...[...listed, ["Workers with data", holders.join(", ")], ["Wanted by", clients.join(", ")]]
          .flatMap(([text, value]) =>
            value ? [createElement("dt", {}, text), createElement("dd", {}, value)] : []
          ),
      ),
    ),
    state === "erred" ? await errorPanel(key) : "",
    blockers.length === 0 ? "" : panel(
      "Blocked by",
      table(
        ["Key", "State", "Reason"],
        blockers.map((
          one,
          i,
        ) => [taskLink(one.key, page.blockerTexts[i] ?? ""), stateMark(one.state), one.reason]),
      ),
    ),
    Object.keys(workers).length === 0 ? "" : panel(
      "Candidate workers",
      table(["Worker", "Status"], Object.entries(workers)),
    ),
    related("Dependencies", dependencies),
    related("Dependents", dependents),
    story.length === 0 ? "" : panel(
      "History",
      table(
        ["Time", "From", "To", "Cause"],
        story.map(([time, from, to, why]) => [clockTime(time), from, to, why]),
      ),
    ),
  );
}

/**
 * @param {string} title
 * @param {...Child} children
 */
function panel(title, ...children) {
  return createElement(
    "section",
    { class: "panel" },
    createElement("h2", {}, title),
    createElement("div", { class: "scroll", tabindex: 0, role: "region", "aria-label": title }, ...children),
  );
}

/**
 * @param {string} title
 * @param {RelatedTasks} tasks
 */
function related(title, { count, first }) {
  if (count === 0) return "";
  const rows = first.map(([key, text, state]) => [taskLink(key, text), stateMark(state)]);
  return panel(`${title} (${number(count)})`, table(["Key", "State"], rows));
}

/** @param {string} key */
async function errorPanel(key) {
  /** @type {(error: RemoteErrorInfo) => string} */
  const text = ({ name, message, stack, cause }) => {
    const own = stack?.includes(message) ? stack : `${name}: ${message}\n${stack ?? ""}`;
    return cause === undefined ? own : `${own}\n\nCaused by ${text(cause)}`;
  };
  const shown = await fetchJson("error", { key }).then(text, (/** @type {Error} */ { message }) => message);
  return panel("Error", createElement("pre", {}, shown));
}

const logForm = /** @type {HTMLFormElement} */ (select("#log form"));
const source = /** @type {HTMLSelectElement} */ (select("#log select"));
logForm.addEventListener("submit", (event) => {
  event.preventDefault();
  void showLog();
});
source.addEventListener("change", () => void showLog());

const workerSources = createElement("optgroup", { label: "Workers" });
/** Worker addresses in the dropdown. It is rebuilt only if they change, because it may be open. */
let offered = "";

/** @param {Present} present */
export function drawLogSources({ workers: { name, address } }) {
  if (address.join() === offered) return;
  offered = address.join();
  const chosen = source.value;
  workerSources.replaceChildren(
    ...name.map((text, i) => createElement("option", { value: `worker ${address[i]}` }, text)),
  );
  source.value = chosen;
}

/** Shows the log of the scheduler or a worker, or the events of a topic. */
export async function showLog() {
  const chosen = source.value;
  const topics = /** @type {Record<string, [number, unknown][]>} */ (await fetchJson("topics"));
  source.replaceChildren(
    createElement("option", { value: "" }, "the scheduler"),
    workerSources,
    createElement(
      "optgroup",
      { label: "Events" },
      ...Object.keys(topics).sort().map((topic) => {
        return createElement("option", { value: `topic ${topic}` }, topic);
      }),
    ),
  );
  source.value = chosen;
  if (source.selectedIndex < 0) source.value = "";
  const [kind, ...rest] = source.value.split(" ");
  const place = select("#log .scroll");
  if (kind === "topic") {
    const events = topics[rest.join(" ")] ?? [];
    const rows = events.toReversed().map(([time, event]) => [clockTime(time), eventText(event)]);
    place.replaceChildren(rows.length === 0 ? "No events" : table(["Time", "Event"], rows));
    return;
  }
  const lines = await fetchJson("log", { worker: rest.join(" ") }).catch((
    /** @type {Error} */ { message },
  ) => [["", message]]);
  place.replaceChildren(
    ...lines.length === 0 ? ["No lines"] : lines.map((/** @type {[string, string]} */ [level, text]) => {
      return createElement("p", {}, createElement("code", { class: `level ${level}` }, text));
    }),
  );
}

/** @param {unknown} event */
function eventText(event) {
  if (typeof event !== "object" || event === null) return String(event);
  return Object.entries(event).map(([name, value]) => {
    return `${name}: ${typeof value === "object" ? JSON.stringify(value) : value}`;
  }).join(", ");
}

/** Shows the certificates of connected peers, and when they expire. */
export async function showLinks() {
  const { security, links } =
    /** @type {{ security: SecurityFacts | null, links: ConnectionInfo[] }} */ (await fetchJson("links"));
  const note = select("#links .note");
  const place = select("#links .scroll");
  if (security === null) {
    setText(
      note,
      "TLS is off: connections are unencrypted, and anyone who can reach the port can use the cluster",
    );
    place.replaceChildren(table(["Peer"], links.map(({ peer }) => [peer])));
    return;
  }
  const refused = Object.entries(security.refused).filter(([, count]) => count > 0);
  setText(
    note,
    refused.length === 0
      ? "No peer was refused"
      : `Refused so far: ${
        refused.map(([reason, count]) => `${number(count)} ${reason.replace("_", " ")}`).join(", ")
      }`,
  );
  const byCertificate = Map.groupBy(links, ({ tls }) => tls?.peer.fingerprint256 ?? "");
  /** @type {(facts: SecurityFacts["certificate"], whose: string) => Child[]} */
  const row = (facts, whose) => {
    const own = byCertificate.get(facts.fingerprint256) ?? [];
    const grant = own[0]?.tls?.peer.grant;
    return [
      facts.name,
      grant === undefined ? whose : grant.role === "client" ? `client (${grant.access})` : grant.role,
      own.length === 0 ? "" : number(own.length),
      daysLeft(facts.days_left),
      facts.valid_to,
    ];
  };
  place.replaceChildren(table(["Certificate", "Role", "Connections", "Days left", "Expires"], [
    row(security.certificate, "this scheduler"),
    ...security.ca.map((facts) => row(facts, "trusted authority")),
    ...security.peers.map((facts) => row(facts, "peer")),
  ]));
}

/** @param {number} days */
function daysLeft(days) {
  return createElement(
    "span",
    { class: days < 14 ? "state erred" : days < 60 ? "state waiting" : "" },
    number(days),
  );
}
