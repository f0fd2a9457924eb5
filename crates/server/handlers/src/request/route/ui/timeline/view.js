// The view of who has changed what. Its filters are in the address: #timeline?namespace=shop&user=jane&minutes=60
// It does not update itself, because rows must not move while somebody selects them.

// A longer diff is folded.
const OPEN_DIFF_LINES_MAX = 12;

let timelineLoading = new AbortController();
/** @type {TimelineFilter} */
let timelineFilter;
/** @type {Map<Change, HTMLInputElement>} The checkbox of each shown change, oldest first. */
let timelineBoxes = new Map();

/** @type {() => TimelineFilter} */
function readTimelineFilter() {
  const parameters = parametersInAddress();
  const { namespace, user, minutes, until, controllers } = byId("timeline-filters").elements;
  for (const field of [namespace, user, minutes, until]) {
    field.value = parameters.get(field.name) ?? "";
  }
  minutes.value ||= "60";
  controllers.checked = parameters.has("controllers");

  const end = until.value ? new Date(until.value).getTime() : Infinity;
  const since = Math.min(end, Date.now()) - minutes.value * 60_000;
  return { namespace: namespace.value.trim(), user: user.value, since, until: end, showsControllers: controllers.checked };
}

/** @type {() => void} */
function writeTimelineFilter() {
  const parameters = new URLSearchParams();
  for (const [name, value] of new FormData(byId("timeline-filters"))) {
    if (value) {
      parameters.set(name, String(value));
    }
  }
  location.hash = `timeline?${parameters}`;
}

/** @type {() => Promise<void>} */
async function reloadTimeline() {
  timelineLoading.abort();
  timelineLoading = new AbortController();
  const { signal } = timelineLoading;

  timelineFilter = readTimelineFilter();
  const { since, until } = timelineFilter;
  showChanges([], "Loading…");

  const progress = byId("timeline-progress");
  Object.assign(progress, { hidden: false, value: 0, max: Math.min(until, Date.now()) - since });
  try {
    const timeline = await loadTimeline(timelineFilter, signal, (time) => {
      progress.value = time - since;
    });
    signal.throwIfAborted();
    showChanges(timeline.changes, timelineNote(timeline));
    byId("timeline-users").replaceChildren(...[...timeline.users].sort().map((value) => element("option", { value })));
  } catch (error) {
    if (signal.aborted) return;
    showChanges([], error.message);
  }
  progress.hidden = true;
}

/** @type {(timeline: Timeline) => string} */
function timelineNote({ changes, matching, hidden, notes }) {
  const sentences = [];
  if (matching === 0) {
    sentences.push("No known change matches the filters.");
  } else if (matching > changes.length) {
    sentences.push(`Only the newest ${changes.length} of ${matching} changes are shown, so narrow the filters.`);
  }
  if (hidden > 0) {
    sentences.push(`Hidden changes by controllers: ${hidden}.`);
  }
  return [...sentences, ...notes].join(" ");
}

/** @type {(changes: Change[], note: string) => void} */
function showChanges(changes, note) {
  timelineBoxes = new Map();
  for (const change of changes) {
    const ariaLabel = `Select revision ${change.revision}: ${change.object} ${change.action}`;
    // Controllers follow by themselves when the cause of their changes is undone.
    timelineBoxes.set(change, element("input", { type: "checkbox", ariaLabel, disabled: change.isByController }));
  }

  byId("timeline-note").textContent = note;
  byId("timeline").replaceChildren(...changes.map(timelineItem).reverse());
  showUndoCommands();
}

/** @type {(change: Change) => HTMLElement} */
function timelineItem(change) {
  const [resource, name] = change.object.split("/");
  const link = objectLink(resource, { namespace: change.namespace, name });
  const verb = change.action === "terminating" ? "began to delete" : change.action;
  const action = element("b", { className: change.action }, verb);
  const title = element("p", {}, element("b", {}, historyUser(change)), " ", action, ` ${resource} `, link);

  const facts = [historyTime(change), `revision ${change.revision}`, ...change.managers.map(printable)];
  const item = element("li", {}, timelineBoxes.get(change), title, element("p", { className: "quiet" }, facts.join(" · ")), change.problem);

  const lines = change.diff.map(historyLine);
  if (lines.length > OPEN_DIFF_LINES_MAX) {
    item.append(element("details", {}, element("summary", {}, `Diff of ${lines.length} lines`), ...lines));
  } else {
    item.append(...lines);
  }
  return item;
}

/** @type {() => void} */
function showUndoCommands() {
  const changes = [...timelineBoxes.keys()];
  const selected = changes.filter((change) => timelineBoxes.get(change).checked);

  const sentences = ["Each command prints a plan. Add --apply to carry it out. A run of Helm needs all of its changes."];
  if (selected.some((change) => change.action === "created")) {
    sentences.push("New objects stay, unless you add --delete-created, which deletes them.");
  }
  byId("undo-note").textContent = selected.length > 0 ? sentences.join(" ") : "Select changes to get the command that undoes them.";

  const commands = undoCommands(changes, new Set(selected), timelineFilter);
  byId("undo-commands").replaceChildren(...commands.map(commandLine));
}

/**
 * A line wraps between the words, and not after the dashes of a flag.
 * @type {(words: string[]) => HTMLElement}
 */
function commandLine(words) {
  return element("code", {}, ...words.flatMap((word) => [" ", element("span", {}, word)]).slice(1));
}

/** @type {(isSelected: boolean) => void} */
function selectAllChanges(isSelected) {
  for (const box of timelineBoxes.values()) {
    box.checked = isSelected && !box.disabled;
  }
  showUndoCommands();
}

byId("timeline-filters").addEventListener("change", writeTimelineFilter);
byId("timeline-reload").addEventListener("click", reloadTimeline);
byId("timeline").addEventListener("change", showUndoCommands);
byId("timeline-all").addEventListener("click", () => selectAllChanges(true));
byId("timeline-none").addEventListener("click", () => selectAllChanges(false));

views.set("timeline", { navigate: reloadTimeline });
