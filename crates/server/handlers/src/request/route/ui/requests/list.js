// The view Requests: the list of recent requests.

// A few seconds of a busy cluster, or all failures that the server keeps.
const REQUESTS_MAX = 300;
// Each reason costs a request, so a flood of rejections must not make the page flood too.
const REASONS_PER_POLL = 10;

async function refreshRequests(state, isShown) {
  await collectRequests(state.requests, isShown);
  if (!isShown) return;

  listUnlessPaused();
  const missing = recentRequests().filter((request) => request.isTraced && hasFailed(request) && request.reason === undefined);
  await Promise.all(takeRarest(missing).map(loadReason));
  // The filter may match these reasons.
  listUnlessPaused();
}

function listUnlessPaused() {
  if (!byId("paused").checked) {
    listNewRequests();
  }
}

// A flood of one user's failures must not delay the reason of another failure. Among equals, the newest come first.
function takeRarest(missing) {
  const counts = new Map();
  const keyOf = (request) => `${request.code} ${request.user}`;
  for (const request of missing) {
    counts.set(keyOf(request), (counts.get(keyOf(request)) ?? 0) + 1);
  }

  missing.sort((a, b) => counts.get(keyOf(b)) - counts.get(keyOf(a)) || a.id - b.id);
  return missing.slice(-REASONS_PER_POLL);
}

// Existing rows stay, so that the keyboard keeps its place.
function listNewRequests() {
  const body = byId("requests");
  const isFailedOnly = byId("failed-only").checked;

  const recent = recentRequests();
  for (const request of recent) {
    if (request.row || (isFailedOnly && !hasFailed(request)) || !matchesFilter(request)) continue;

    request.row = requestRow(request);
    body.prepend(request.row);
  }

  // The server decides which failures stay, so a flood displaces no rare one here either.
  const kept = new Set(isFailedOnly ? recent.map((request) => request.row) : []);
  const removable = [...body.children].filter((row) => !kept.has(row) && !row.contains(document.activeElement));
  while (body.children.length > REQUESTS_MAX && removable.length > 0) {
    removable.pop().remove();
  }
}

function matchesFilter(request) {
  const text = byId("requests-filter").value.trim().toLowerCase();
  return [request.method, request.path, request.user, request.code, request.reason].join(" ").toLowerCase().includes(text);
}

function requestRow(request) {
  const clock = request.isTraced ? formatClock(request.date) : `~${formatClock(request.date)}`;
  const button = element("button", {}, wrapping(requestTarget(request)));
  const reason = element("div", { className: "reason" }, request.reason ?? "");
  const target = element("div", {}, button, reason);
  const user = wrapping(request.user ?? "");

  const row = tableRow([clock, request.method, target, user, request.code || "none", formatMicros(request.micros)]);
  row.classList.toggle("failed", hasFailed(request));

  button.addEventListener("click", () => {
    byId("requests").querySelector("[aria-current]")?.removeAttribute("aria-current");
    row.ariaCurrent = "true";
    chooseRequest(request);
  });
  return row;
}

async function loadReason(request) {
  try {
    request.reason = printable(rejectionReason(await loadTrace(request)));
  } catch (error) {
    request.reason = `The reason is unknown: ${error.message}`;
  }
  request.row?.querySelector(".reason").replaceChildren(request.reason);
}

function listRequestsAgain() {
  byId("requests").replaceChildren();
  for (const request of recentRequests()) {
    request.row = null;
  }
  listNewRequests();
}

byId("requests-filter").addEventListener("input", listRequestsAgain);
byId("failed-only").addEventListener("change", listRequestsAgain);
views.set("requests", { refresh: refreshRequests });
