// Shows the view that the address names, and refreshes all views.

function showView() {
  // A token in the address is moved out of it, and so out of the history.
  const token = new URLSearchParams(location.hash.slice(1)).get("token");
  if (token) {
    sessionStorage.setItem("token", token);
    history.replaceState(null, "", location.pathname);
  }
  const current = views.has(location.hash.slice(1)) ? location.hash.slice(1) : "objects";
  for (const view of views.keys()) {
    byId(`${view}-view`).hidden = view !== current;
    document.querySelector(`nav a[href="#${view}"]`).ariaCurrent = view === current ? "page" : null;
  }
}

async function refresh() {
  const state = await (await get("/ui/state")).json();
  byId("server").textContent = state.server;
  await Promise.all([...views].map(([name, refreshView]) => refreshView(state, !byId(`${name}-view`).hidden)));
}

function explain(error) {
  if ([401, 403].includes(error.code)) return `${error.message}. Open the file that "pintle dev" prints, or use "kubectl proxy".`;
  return `The server does not respond: ${error.message}. Retrying.`;
}

addEventListener("hashchange", showView);
showView();
for (;;) {
  const problem = await refresh().then(() => "", explain);
  Object.assign(byId("problem"), { textContent: problem, hidden: !problem });
  await sleep(POLL_MS);
}
