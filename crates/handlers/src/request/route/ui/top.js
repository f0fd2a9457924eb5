// The view Top: the accounts of this server's clients, and what is stored, from /debug/top.

// Storage is read less often, because the server scans all objects for it.
const TOP_INTERVALS_MS = { clients: 2000, storage: 10000 };
const TOP_FIELDS = { user: "User", verb: "Verb", resource: "Resource", agent: "User agent" };
const TOP_COLUMNS = [
  { name: "cpuNanoseconds", title: "CPU cores", format: (sum, seconds) => (sum / 1e9 / seconds).toFixed(3) },
  { name: "requests", title: "Requests/s", format: (sum, seconds) => (sum / seconds).toFixed(2) },
  { name: "bytes", title: "Sent/s", format: (sum, seconds) => topSize(sum / seconds) },
  { name: "events", title: "Events/s", format: (sum, seconds) => (sum / seconds).toFixed(2) },
  { name: "watches", title: "Watches", format: (sum) => sum },
  { name: "rejected", title: "Rejected", format: (sum) => sum },
  { name: "denied", title: "Denied", format: (sum) => sum },
];

let topSort = "cpuNanoseconds";
let topClients = { accounts: [] };
let topRequest = { path: "", time: 0, isRunning: false };

const topChoice = () => new FormData(byId("top-choice"));

function topSize(bytes) {
  const [suffix, unit] = [["GiB", 2 ** 30], ["MiB", 2 ** 20], ["KiB", 2 ** 10]].find(([, unit]) => bytes >= unit) ?? [];
  return unit ? `${(bytes / unit).toFixed(1)} ${suffix}` : `${bytes.toFixed(0)} B`;
}

function topGroups(accounts, fields) {
  const groups = new Map();
  for (const account of accounts) {
    const names = fields.map((field) => account[field]);
    const key = JSON.stringify(names);
    if (!groups.has(key)) groups.set(key, { names });
    const group = groups.get(key);
    for (const { name } of TOP_COLUMNS) group[name] = (group[name] ?? 0) + account[name];
  }
  return [...groups.values()].sort((a, b) => b[topSort] - a[topSort] || b.cpuNanoseconds - a.cpuNanoseconds);
}

function showTopClients() {
  const fields = topChoice().getAll("by");

  // The buttons stay, and keep the focus.
  const head = byId("top-head");
  TOP_COLUMNS.forEach(({ name }, at) => (head.children[at].ariaSort = name === topSort ? "descending" : null));
  while (head.children.length > TOP_COLUMNS.length) head.lastChild.remove();
  head.append(...fields.map((field) => element("th", TOP_FIELDS[field])));

  const numbers = (group) => TOP_COLUMNS.map(({ name, format }) => format(group[name], topClients.seconds));
  const groups = topGroups(topClients.accounts, fields);
  byId("top-accounts").replaceChildren(...groups.map((group) => row([...numbers(group), ...group.names])));
}

function showTopRanking(id, { items, hidden }, cells) {
  byId(id).replaceChildren(...items.map((item) => row(cells(item))));
  if (!hidden) return;
  const note = element("td", `${hidden} more that you may neither get nor list`);
  byId(id).append(element("tr", Object.assign(note, { colSpan: 4, className: "quiet" })));
}

function showTopStorage({ resources, namespaces, largest, written }) {
  const resource = ({ resource, objects, bytes, writes }) => [resource, objects ?? "not cached", bytes === null ? "" : topSize(bytes), writes];
  const namespace = ({ namespace, objects, bytes, largestResource, largestResourceBytes }) =>
    [namespace, objects, topSize(bytes), `${largestResource} (${topSize(largestResourceBytes)})`];
  const object = (usage) => [topSize(usage.bytes), usage.writes, nameOf(usage), usage.resource];

  showTopRanking("top-resources", { items: resources }, resource);
  showTopRanking("top-namespaces", namespaces, namespace);
  showTopRanking("top-largest", largest, object);
  showTopRanking("top-written", written, object);
}

async function refreshTop() {
  const choice = topChoice();
  const view = choice.get("view");
  const path = `/debug/top?view=${view}&window=${choice.get("window")}`;
  const isRecent = topRequest.isRunning || performance.now() - topRequest.time < TOP_INTERVALS_MS[view];
  if (path === topRequest.path && (isRecent || choice.has("paused"))) return;

  const request = (topRequest = { path, time: performance.now(), isRunning: true });
  try {
    const report = await (await get(path)).json();
    if (request !== topRequest) return;
    byId("top-note").textContent = "";
    if (view === "storage") return showTopStorage(report);
    topClients = report;
    showTopClients();
  } catch (error) {
    const help = error.code === 403 ? ". You need the verb get on the non-resource URL /debug/top." : "";
    byId("top-note").textContent = error.message + help;
  } finally {
    request.isRunning = false;
  }
}

for (const { name, title } of TOP_COLUMNS) {
  const button = element("button", title);
  button.addEventListener("click", () => {
    topSort = name;
    showTopClients();
  });
  byId("top-head").append(element("th", button));
}

function showTopChoice() {
  const isStorage = topChoice().get("view") === "storage";
  byId("top-storage").hidden = !isStorage;
  byId("top-clients").hidden = isStorage;
  byId("top-by").hidden = isStorage;
  showTopClients();
}

byId("top-choice").addEventListener("change", () => {
  showTopChoice();
  refreshTop();
});
showTopChoice();

// Not awaited: a long scan must not hold up the other views.
addView("top", (_state, isShown) => void (isShown && refreshTop()));
