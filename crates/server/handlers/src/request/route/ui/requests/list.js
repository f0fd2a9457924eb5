// The view Requests: the list of recent requests.

const REQUESTS_MAX = 100;
// Each reason costs a request, so a flood of rejections must not make the page flood too.
const REASONS_PER_POLL = 10;

// The listed requests that have failed, and whose reason is not loaded yet, each with the element for it.
let missingReasons = [];

async function refreshRequests(state, isShown) {
  await collectRequests(state.requests, isShown);
  if (!isShown) return;

  if (!byId("paused").checked) {
    listNewRequests();
  }

  missingReasons = missingReasons.filter(({ place }) => place.isConnected);
  const newest = missingReasons.splice(-REASONS_PER_POLL);
  await Promise.all(newest.map(showReason));
}

// Existing rows stay, so that the keyboard keeps its place.
function listNewRequests() {
  const body = byId("requests");
  const isFailedOnly = byId("failed-only").checked;

  for (const request of recentRequests()) {
    if (request.isListed || (isFailedOnly && !hasFailed(request))) continue;

    request.isListed = true;
    body.prepend(requestRow(request));
  }

  while (body.children.length > REQUESTS_MAX && !body.lastChild.contains(document.activeElement)) {
    body.lastChild.remove();
  }
}

function requestRow(request) {
  const clock = request.isTraced ? formatClock(request.date) : `~${formatClock(request.date)}`;
  const button = element("button", {}, wrapping(requestTarget(request)));
  const reason = element("div", { className: "reason" });
  const target = element("div", {}, button, reason);
  const user = wrapping(request.user ?? "");

  const row = tableRow([clock, request.method, target, user, request.code || "none", formatMicros(request.micros)]);
  row.classList.toggle("failed", hasFailed(request));

  button.addEventListener("click", () => {
    byId("requests").querySelector("[aria-current]")?.removeAttribute("aria-current");
    row.ariaCurrent = "true";
    chooseRequest(request);
  });
  if (request.isTraced && hasFailed(request)) {
    missingReasons.push({ request, place: reason });
  }
  return row;
}

async function showReason({ request, place }) {
  try {
    const trace = await loadTrace(request);
    place.textContent = rejectionReason(trace);
  } catch (error) {
    place.textContent = `The reason is unknown: ${error.message}`;
  }
}

function listRequestsAgain() {
  byId("requests").replaceChildren();
  for (const request of recentRequests()) {
    request.isListed = false;
  }
  listNewRequests();
}

byId("failed-only").addEventListener("change", listRequestsAgain);
views.set("requests", { refresh: refreshRequests });
