// Text from the server only ever becomes text nodes.

const OBJECTS_MAX = 500;
const EVENTS_MAX = 100;
const POLL_MS = 1000;
const TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io";

const byId = (id) => document.getElementById(id);
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
const duration = (micros) => (micros < 1000 ? `${micros} µs` : `${(micros / 1000).toFixed(1)} ms`);
const nameOf = ({ namespace, name }) => (namespace ? `${namespace}/${name}` : name);

// The function that refreshes each view, by its name. It gets /ui/state, and whether the view is shown.
const views = new Map();
const addView = (name, refresh) => views.set(name, refresh);

let resources = [];
let watching = new AbortController();
let shownObject = "";

function element(tag, ...children) {
  const made = document.createElement(tag);
  made.append(...children.map((child) => (child instanceof Node ? child : String(child ?? ""))));
  return made;
}

const row = (cells, tag = "td") => element("tr", ...cells.map((cell) => element(tag, cell)));

// A button that marks its row as the chosen one.
function chooser(text, choose) {
  const button = element("button", text);
  button.addEventListener("click", () => {
    button.closest("tbody").querySelector("[aria-current]")?.removeAttribute("aria-current");
    button.closest("tr").setAttribute("aria-current", "true");
    choose();
  });
  return button;
}

async function get(path, accept = "application/json", signal = undefined) {
  const token = sessionStorage.getItem("token");
  const headers = { accept, ...(token && { authorization: `Bearer ${token}` }) };
  const response = await fetch(path, { headers, signal });
  if (response.ok) return response;
  const status = await response.json().catch(() => ({}));
  throw Object.assign(new Error(status.message ?? `status ${response.status}`), { code: response.status });
}

async function* lines(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "", chunk; !(chunk = await reader.read()).done; ) {
    const complete = (rest + chunk.value).split("\n");
    rest = complete.pop();
    yield* complete.filter(Boolean);
  }
}

async function showObject(resource, metadata) {
  const [namespace, name] = [metadata.namespace ?? "", metadata.name].map(encodeURIComponent);
  // As a list, so that the page needs no right to `get`, which also allows proxies and exec.
  const scope = resource.namespaced ? `/namespaces/${namespace}` : "";
  const path = `${resource.base}${scope}/${resource.plural}?fieldSelector=metadata.name%3D${name}`;
  shownObject = path;
  const format = ({ items: [object] }) =>
    object ? JSON.stringify(object, (key, value) => (key === "managedFields" ? undefined : value), 2) : "The object is gone.";
  const text = await get(path).then((response) => response.json()).then(format, (error) => error.message);
  if (shownObject !== path) return;
  byId("object-title").textContent = nameOf(metadata);
  byId("object").textContent = text;
}

// Lists the objects of a resource with the columns of `kubectl get`, and keeps them current until the watch ends.
async function listAndWatch(resource, signal) {
  const path = `${resource.base}/${resource.plural}`;
  const table = await (await get(`${path}?limit=${OBJECTS_MAX}`, TABLE, signal)).json();
  const columns = table.columnDefinitions.flatMap((column, at) => (column.priority || column.name === "Name" ? [] : [at]));
  const rows = new Map();
  const show = ({ cells, object: { metadata } }) => {
    const key = nameOf(metadata);
    const first = rows.get(key)?.firstChild ?? element("td", chooser(key, () => showObject(resource, metadata)));
    if (!rows.has(key)) rows.set(key, byId("objects").appendChild(element("tr", first)));
    // The first cell stays, and keeps the focus.
    while (first.nextSibling) first.nextSibling.remove();
    first.after(...columns.map((at) => element("td", cells[at])));
  };
  const note = (isCut) => (byId("objects-note").textContent = isCut ? `Only ${OBJECTS_MAX} objects are shown.` : rows.size ? "" : "No objects.");
  byId("objects-head").replaceChildren(row(["Name", ...columns.map((at) => table.columnDefinitions[at].name)], "th"));
  byId("objects").replaceChildren();
  (table.rows ?? []).forEach(show);
  let isCut = Boolean(table.metadata.continue);
  note(isCut);

  const watch = await get(`${path}?watch=true&resourceVersion=${table.metadata.resourceVersion}`, TABLE, signal);
  for await (const line of lines(watch)) {
    const { type, object } = JSON.parse(line);
    if (type === "ERROR" || signal.aborted) return;
    const [changed] = object.rows;
    const { metadata } = changed.object;
    const key = nameOf(metadata);
    if (type === "DELETED") {
      rows.get(key)?.remove();
      rows.delete(key);
    } else if (rows.has(key) || rows.size < OBJECTS_MAX) {
      show(changed);
    } else {
      isCut = true;
    }
    if (rows.get(key)?.hasAttribute("aria-current")) showObject(resource, metadata);
    note(isCut);
    byId("events").prepend(row([new Date().toLocaleTimeString(), type, key, metadata.resourceVersion]));
    byId("events").children[EVENTS_MAX]?.remove();
  }
}

async function watchResource(resource) {
  watching.abort();
  const { signal } = (watching = new AbortController());
  byId("objects-title").textContent = resource.name;
  for (const id of ["objects-head", "objects", "events"]) byId(id).replaceChildren();
  while (!signal.aborted) {
    await listAndWatch(resource, signal).catch((error) => signal.aborted || (byId("objects-note").textContent = error.message));
    await sleep(POLL_MS);
  }
}

function showResources() {
  const select = byId("resources");
  const matching = resources.filter(({ name }) => name.includes(byId("filter").value.trim().toLowerCase()));
  const chosen = select.value;
  // Options are only replaced when their names change, so that the list keeps its position.
  if (matching.map(({ name }) => name).join() !== [...select.options].map(({ value }) => value).join()) {
    select.replaceChildren(...matching.map(({ name }) => new Option(name, name, false, name === chosen)));
  }
  matching.forEach(({ name, objects }, at) => (select.options[at].text = objects ? `${name} (${objects})` : name));
}

function showStorage(members) {
  const member = ({ address, id, role, revision, bytes, error }) =>
    row([address || "in this process", id, error ?? role, revision, error ? "" : `${(bytes / 1e6).toFixed(1)} MB`]);
  byId("members").replaceChildren(...members.map(member));
  const watched = resources.filter(({ watchers }) => watchers).sort((a, b) => b.watchers - a.watchers);
  byId("watchers").replaceChildren(...watched.map(({ name, watchers, objects, revision }) => row([name, watchers, objects, revision])));
}

addView("objects", (state) => {
  const isFirst = resources.length === 0;
  resources = state.resources.sort((a, b) => a.name.localeCompare(b.name));
  showResources();
  if (isFirst) {
    byId("resources").value = "namespaces";
    watchResource(resources.find(({ name }) => name === "namespaces"));
  }
});
addView("storage", (state) => showStorage(state.members));

addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target === byId("filter") || byId("objects-view").hidden) return;
  event.preventDefault();
  byId("filter").focus();
});
byId("filter").addEventListener("input", showResources);
byId("resources").addEventListener("change", ({ target }) => watchResource(resources.find(({ name }) => name === target.value)));
