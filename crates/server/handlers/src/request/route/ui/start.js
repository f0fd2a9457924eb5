// Shows the view that the address names, and refreshes all views.

// A paused server keeps its connections open, so no request fails.
const SLOW_REFRESH_MS = 5000;

function showView() {
  takeToken();

  const current = currentView();
  for (const name of views.keys()) {
    byId(`${name}-view`).hidden = name !== current;
    byId(`${name}-link`).ariaCurrent = name === current ? "page" : null;
  }
  views.get(current).navigate?.();
}

async function refreshViews() {
  const state = await getJson("/ui/state");
  byId("server").textContent = state.server;
  await updateResources(state.resources);

  const refreshes = [...views].map(([name, view]) => view.refresh?.(state, name === currentView()));
  await Promise.all(refreshes);
}

function explainFailure(error) {
  if (error.code === 401 || error.code === 403) {
    return `${error.message}. Open the file that "pintle dev" prints, or use "kubectl proxy".`;
  }
  return `The server does not respond: ${error.message}. Retrying.`;
}

function reportSlowRefresh() {
  byId("problem").textContent = "The server does not respond. What you see may be out of date.";
}

takeToken();
// The plain HTTP of `kubectl proxy` needs no token.
if (location.protocol === "https:" && !sessionStorage.getItem("token")) {
  const answered = askForToken();
  const isLate = await Promise.race([answered.then(() => false), sleep(TOKEN_WAIT_MS).then(() => true)]);
  if (isLate) {
    answered.then(showView);
  }
}

addEventListener("hashchange", showView);
showView();

for (;;) {
  const slowTimer = setTimeout(reportSlowRefresh, SLOW_REFRESH_MS);
  try {
    await refreshViews();
    byId("problem").textContent = "";
  } catch (error) {
    byId("problem").textContent = explainFailure(error);
  }
  clearTimeout(slowTimer);

  await sleep(POLL_MS);
}
