// The Requests view. Paths and the times of stages come from /ui/state. Users and steps come from /debug/trace, which
// needs a right of its own, and which is only asked while this view is shown, because the server then traces requests.

const REQUESTS_MAX = 100;

// Keys of the requests in the last responses.
let requestsSeen = new Set();
let requestsChosen = null;
let requestsMayTrace = true;

function requestsMarked(tag, className, text, mark = "") {
  const marked = Object.assign(element(tag, text), { className });
  marked.dataset.mark = mark;
  return marked;
}

const requestsTime = ({ micros }) => (micros === undefined ? "" : duration(micros));

function requestsStepRow(step) {
  const notes = step.notes.map((note) => requestsMarked("div", "note", note));
  const diff = (step.diff ?? []).map((line) => requestsMarked("div", "diff", line, line[0]));
  const verdict = requestsMarked("span", "verdict", step.verdict, step.verdict);
  return Object.assign(row([element("div", step.name, ...notes, ...diff), requestsTime(step), verdict]), { className: "step" });
}

function requestsShowStages({ auditID, user, method, path, code, micros, stages }, remark) {
  const outcome = `${code || "no response"} after ${duration(micros)}`;
  byId("request").textContent = `${method} ${path}${user ? ` as ${user}` : ""}: ${outcome}. Audit ID ${auditID}. ${remark}`;

  const rows = (stage) => {
    const name = stage.runs > 1 ? `${stage.name} (${stage.runs} times)` : stage.name;
    const bar = stage.micros === undefined ? "" : Object.assign(element("progress"), { max: micros || 1, value: stage.micros });
    const head = Object.assign(row([name, requestsTime(stage), bar]), { className: "stage" });
    return [head, ...(stage.steps ?? []).map(requestsStepRow)];
  };
  const rest = { name: "all other work", micros: Math.max(0, stages.reduce((left, stage) => left - (stage.micros ?? 0), micros)) };
  byId("stages").replaceChildren(...(stages.length ? [...stages, rest] : []).flatMap(rows));
}

async function requestsChoose(request) {
  requestsChosen = request;
  if (request.traceID === undefined) return requestsShowStages(request, "It was not traced.");

  const loaded = await get(`/debug/trace?id=${request.traceID}`).then((response) => response.json()).catch((error) => error);
  if (requestsChosen !== request) return;
  if (loaded instanceof Error) return requestsShowStages({ ...request, stages: [] }, `No steps: ${loaded.message}.`);
  requestsShowStages(loaded, loaded.truncated ? "The trace is too large: some steps or details are left out." : "");
}

async function requestsTraces() {
  if (byId("requests-view").hidden) requestsMayTrace = true;
  if (byId("requests-view").hidden || !requestsMayTrace) return [];

  try {
    const { traces } = await (await get("/debug/trace")).json();
    byId("requests-note").textContent = "";
    return traces;
  } catch (error) {
    if (error.code !== 403) throw error;
    requestsMayTrace = false;
    byId("requests-note").textContent = "To see users, verdicts and changes, you need the right to get the path /debug/trace.";
    return [];
  }
}

// Adds the new requests at the top. Existing rows stay, so that the keyboard keeps its place.
async function refreshRequests(timed) {
  const traces = await requestsTraces();
  if (byId("paused").checked) return;

  // Clients may choose audit IDs, so traces are told apart by their numbers.
  const traced = traces.map((trace) => ({ ...trace, traceID: trace.id, key: `trace ${trace.id}` }));
  const tracedIDs = new Set(traces.map(({ auditID }) => auditID));
  const others = timed.map((request) => ({ ...request, auditID: request.id, key: `audit ${request.id}` }));
  const all = [...traced, ...others.filter(({ auditID }) => !tracedIDs.has(auditID))];
  const isWanted = ({ key, code }) => !requestsSeen.has(key) && !(byId("failed-only").checked && code > 0 && code < 400);

  const body = byId("requests");
  for (const request of all.filter(isWanted).reverse()) {
    const path = Object.assign(chooser(request.path, () => requestsChoose(request)), { title: request.path });
    body.prepend(row([request.method, path, request.user, request.code || "none", duration(request.micros)]));
  }
  while (body.children.length > REQUESTS_MAX && !body.lastChild.contains(document.activeElement)) body.lastChild.remove();

  const keptTraces = traces.length ? [] : [...requestsSeen].filter((key) => key.startsWith("trace "));
  requestsSeen = new Set([...keptTraces, ...[...traced, ...others].map(({ key }) => key)]);
}

byId("failed-only").addEventListener("change", () => {
  byId("requests").replaceChildren();
  requestsSeen.clear();
});
addView("requests", (state) => refreshRequests(state.requests));
