// The pane with the chosen request: its facts, and its stages with their steps.

// Groups: the API group, the namespace, the resource and the name.
const OBJECT_PATH = /^\/(?:api|apis\/([^/]+))\/[^/]+(?:\/namespaces\/([^/]+))?\/([^/]+)\/([^/]+)/;

let chosenRequest = null;

async function chooseRequest(request) {
  chosenRequest = request;
  if (!request.isTraced) {
    showRequest(request, "It was not traced.");
    return;
  }

  try {
    const trace = await loadTrace(request);
    if (request !== chosenRequest) return;

    const reason = hasFailed(trace) ? rejectionReason(trace) : "";
    showRequest({ ...request, stages: trace.stages, reason }, remarkOn(trace));
  } catch (error) {
    if (request === chosenRequest) {
      showRequest({ ...request, stages: [] }, `No steps: ${error.message}.`);
    }
  }
}

function remarkOn(trace) {
  if (trace.outline) return "Only the outcome was recorded. Send the request again while this view is open to see each step.";
  return trace.truncated ? "The trace is too large: some steps or details are left out." : "";
}

function showRequest(request, remark) {
  byId("request-title").replaceChildren(`${request.method} `, wrapping(requestTarget(request)));
  byId("request-note").textContent = remark;

  const facts = {
    User: request.user,
    Object: linkToObjectOf(request.path),
    Response: `${request.code || "none"} after ${formatMicros(request.micros)}`,
    Reason: request.reason,
    "Audit ID": request.auditID,
  };
  byId("request").replaceChildren();
  for (const [term, value] of Object.entries(facts)) {
    addFact("request", term, value ? [value] : []);
  }

  const rows = withOtherWork(request).flatMap((stage) => stageRows(stage, request.micros));
  byId("stages").replaceChildren(...rows);
  revealPane("request-pane");
}

// Null unless the path names an object of a stored resource.
function linkToObjectOf(path) {
  const match = OBJECT_PATH.exec(path);
  if (!match) return null;

  const [, group, namespace, plural, name] = match;
  const resource = findResource(groupResource(group, plural));
  // The pattern takes /namespaces/shop/pods for a subresource of the Namespace.
  const isCollection = plural === "namespaces" && /\/namespaces\/[^/]+\/(?!status$|finalize$)./.test(path);
  if (!resource || isCollection) return null;
  return objectLink(resource.name, { namespace, name });
}

function withOtherWork({ stages, micros }) {
  if (stages.length === 0) return [];

  const inStages = stages.reduce((sum, stage) => sum + (stage.micros ?? 0), 0);
  return [...stages, { name: "all other work", micros: Math.max(0, micros - inStages) }];
}

function stageRows(stage, totalMicros) {
  const name = stage.runs > 1 ? `${stage.name} (${stage.runs} times)` : stage.name;
  const isTimed = stage.micros !== undefined;
  const share = isTimed ? element("progress", { max: totalMicros || 1, value: stage.micros }) : "";

  const head = tableRow([name, formatMicros(stage.micros), share]);
  head.className = "stage";

  const steps = stage.steps ?? [];
  return [head, ...steps.flatMap(stepRows)];
}

function stepRows(step) {
  const verdict = marked("verdict", step.verdict, step.verdict);
  const head = tableRow([step.name, formatMicros(step.micros), verdict]);
  head.className = "step";

  const notes = step.notes.map((note) => element("div", { className: "note" }, note));
  const diff = (step.diff ?? []).map((line) => marked("diff", line, line[0]));
  const details = element("td", { colSpan: 3 }, ...notes, ...diff);
  return [head, element("tr", { className: "details" }, details)];
}

// The style sheet has a color for each mark.
function marked(className, text, mark = "") {
  const created = element("div", { className }, text);
  created.dataset.mark = mark;
  return created;
}
