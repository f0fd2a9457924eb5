// The timeline of the selected object, which may be deleted. It is requested only while it is open.

let isHistoryStale = false;
let isHistoryLoading = false;

function clearHistory(isHidden) {
  byId("history").hidden = isHidden;
  byId("history-note").textContent = "Loading…";
  byId("history-changes").replaceChildren();
}

// A request may read the archive, so there is a pause after each, however often the object changes.
async function reloadHistory(currentTarget) {
  isHistoryStale = true;
  if (isHistoryLoading) return;

  isHistoryLoading = true;
  while (isHistoryStale && byId("history").open && currentTarget()) {
    isHistoryStale = false;
    const target = currentTarget();
    const { changes, notes } = await loadHistory(target);

    if (target === currentTarget()) {
      byId("history-note").textContent = notes.join(" ");
      byId("history-changes").replaceChildren(...changes.reverse().map(historyItem));
    }
    await sleep(POLL_MS);
  }
  isHistoryLoading = false;
}

async function loadHistory({ resource, selection }) {
  const [name, namespace = ""] = selection.object.split("/").reverse();
  const query = new URLSearchParams({ resource: resource.name, namespace, name });

  try {
    const report = await getJson(`/debug/history?${query}`);
    const summary = report.changes.length === 0 ? ["The available history has no change of it."] : [];
    return { changes: report.changes, notes: [...summary, report.reach, ...report.notes] };
  } catch (error) {
    return { changes: [], notes: [error.message] };
  }
}

function historyItem(change) {
  const managers = change.managers.length > 0 ? ` by ${change.managers.join(", ")}` : "";
  const facts = element("span", { className: "quiet" }, ` · ${historyTime(change)} · revision ${change.revision}`);
  const title = element("p", {}, element("b", {}, change.action), managers, ` · user ${historyUser(change)}`, facts);

  return element("li", {}, title, change.problem, ...change.diff.map(historyLine));
}

/**
 * Pasted into --since or --at, an exact time selects the state before the change.
 * @type {(change: Change) => string}
 */
function historyTime(change) {
  // History knows a time only to about a second, and its milliseconds differ from one request to the next.
  const inSeconds = (millis) => formatTime(millis).replace(/\.\d{3}/, "");
  return change.isTimeExact ? inSeconds(change.justBefore) : `before ${inSeconds(change.time + 999)}`;
}

function historyUser({ author }) {
  if (!author) return "unknown";
  return author.impersonator ? `${author.impersonator} as ${author.user}` : author.user;
}

function historyLine(line) {
  const code = element("code", {}, line);
  code.dataset.mark = line[0];
  return code;
}
