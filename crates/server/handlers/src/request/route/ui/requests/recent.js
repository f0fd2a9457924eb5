// Collects the recent requests. /ui/state has their paths and the times of their stages. /debug/trace adds users,
// queries, steps and older failures, and needs a right of its own.

// The requests of the last response of each source.
let timedRequests = [];
let tracedRequests = [];
let mayReadTraces = true;

// Oldest first, and each request once.
function recentRequests() {
  const untraced = timedRequests.filter((request) => !request.hasTrace);
  return [...tracedRequests, ...untraced].reverse().sort((a, b) => a.date - b.date);
}

// Traces are only read while the view is shown, because reading them makes the server trace requests.
async function collectRequests(timed, isShown) {
  // /ui/state has no clock times, so the page notes when it first sees a request.
  const seen = timed.map((request) => ({ ...request, auditID: request.id, date: new Date() }));
  timedRequests = keepKnown(timedRequests, seen);

  if (!isShown) {
    // The user may have been given the right by the next visit.
    mayReadTraces = true;
  } else if (mayReadTraces) {
    await collectTraces();
  }

  const tracedIDs = new Set(tracedRequests.map((request) => request.auditID));
  for (const request of timedRequests) {
    request.hasTrace ||= tracedIDs.has(request.auditID);
  }
}

async function collectTraces() {
  try {
    const { traces, failures } = await getJson("/debug/trace");
    // A failure that was traced is in both lists.
    const byID = new Map([...traces, ...failures].map((trace) => [trace.id, trace]));
    const seen = [...byID.values()].sort((a, b) => b.id - a.id).map((trace) => ({ ...trace, isTraced: true, date: new Date(trace.time) }));
    tracedRequests = keepKnown(tracedRequests, seen);
    byId("requests-note").textContent = "";
  } catch (error) {
    if (error.code !== 403) throw error;

    mayReadTraces = false;
    byId("requests-note").textContent =
      "To see users, queries, reasons, changes and older failures, you need the right to get the path /debug/trace.";
  }
}

// A known request keeps its object, and so what the page has noted in it. Both IDs count: clients may choose audit
// IDs, and the numbers of traces start again with the server.
function keepKnown(known, seen) {
  const keyOf = (request) => `${request.id} ${request.auditID} ${request.time}`;
  const knownByKey = new Map(known.map((request) => [keyOf(request), request]));
  return seen.map((request) => knownByKey.get(keyOf(request)) ?? request);
}

// The number of a trace may be that of another request, because the numbers start again with the server.
async function loadTrace(request) {
  const trace = await getJson(`/debug/trace?id=${request.id}`);
  if (trace.auditID !== request.auditID || trace.time !== request.time) {
    throw new Error("its trace is gone, because the server has restarted, or another one has responded");
  }
  return trace;
}

// The code is 0 if the client has disconnected.
function hasFailed(request) {
  return request.code === 0 || request.code >= 400;
}

function requestTarget({ path, query }) {
  return query ? `${path}?${query}` : path;
}

// The server has already hidden what this viewer may not read.
function rejectionReason(trace) {
  const steps = trace.stages.flatMap((stage) => stage.steps.map((step) => ({ ...step, stage: stage.name })));
  const response = steps.find((step) => step.stage === "response");
  const message = response?.notes.find((note) => !note.startsWith("warning: "));

  const rejecting = steps.findLast((step) => step.verdict === "rejected");
  if (!rejecting) return message ?? response?.name ?? "";
  // The message about a Secret is hidden, and then does not name the policy or webhook.
  const [, name] = /^(?:policy|webhook) (\S+)/.exec(rejecting.name) ?? [];
  if (message && name && !message.includes(name)) return `${rejecting.stage}: ${rejecting.name}: ${message}`;
  if (message) return `${rejecting.stage}: ${message}`;
  return [rejecting.stage, rejecting.name, ...rejecting.notes.slice(0, 1)].join(": ");
}
