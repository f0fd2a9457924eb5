// The view Top: polls /debug/top for the chosen report.

// Storage is read less often, because the server scans all objects for it.
const TOP_INTERVALS_MS = { clients: 2000, storage: 10000 };

let lastTopRequest = { path: "", time: 0, isRunning: false };

async function pollTop() {
  const choice = topChoice();
  const view = choice.get("view");
  const path = `/debug/top?view=${view}&window=${choice.get("window")}`;

  const isRecent = lastTopRequest.isRunning || performance.now() - lastTopRequest.time < TOP_INTERVALS_MS[view];
  if (path === lastTopRequest.path && (isRecent || choice.has("paused"))) return;

  const request = { path, time: performance.now(), isRunning: true };
  lastTopRequest = request;
  try {
    const report = await getJson(path);
    if (request === lastTopRequest) {
      showTopReport(view, report);
    }
  } catch (error) {
    const help = error.code === 403 ? ". You need the verb get on the non-resource URL /debug/top." : "";
    byId("top-note").textContent = error.message + help;
  } finally {
    request.isRunning = false;
  }
}

function showTopReport(view, report) {
  byId("top-note").textContent = "";

  if (view === "storage") {
    showTopStorage(report);
  } else {
    clientsReport = report;
    showTopClients();
  }
}

function showTopChoice() {
  const isStorage = topChoice().get("view") === "storage";
  byId("top-storage").hidden = !isStorage;
  byId("top-clients").hidden = isStorage;
  byId("top-by").hidden = isStorage;
  showTopClients();
}

function refreshTop(_state, isShown) {
  if (isShown) {
    // Not awaited: a long scan must not hold up the other views.
    pollTop();
  }
}

// The choice is in the address: #top?view=clients&window=60&by=user
function readTopChoice() {
  byId("top-link").href = location.hash;
  const parameters = parametersInAddress();
  for (const input of byId("top-choice").querySelectorAll("input")) {
    const isChosen = parameters.getAll(input.name).includes(input.value);
    // A group of radio buttons keeps its choice if the address has none that it knows.
    if (isChosen || (input.type === "checkbox" && parameters.has("view"))) {
      input.checked = isChosen;
    }
  }
  showTopChoice();
  pollTop();
}

byId("top-choice").addEventListener("change", () => {
  location.hash = `top?${new URLSearchParams([...topChoice()].map(([name, value]) => [name, String(value)]))}`;
});
showTopChoice();
views.set("top", { refresh: refreshTop, navigate: readTopChoice });
