// The view of who has changed what. It does not update itself, because rows must not move while somebody selects them.

let timelineLoading = new AbortController();
// The address that the timeline was loaded for.
let timelineAddress = "";
/** @type {TimelineFilter} */
let timelineFilter = { namespace: "", user: "", since: 0, until: Infinity, showsControllers: false };
let timelineEntries = new TimelineEntries();
/** @type {Map<Entry, HTMLInputElement>} The checkbox of each shown entry, oldest first. */
let timelineBoxes = new Map();
// A click on "Select all shown" also ends the typing of a filter, so it means the entries that are about to be loaded.
let selectsAllOnLoad = false;

/** @type {() => Entry[]} */
function selectedEntries() {
  return timelineEntries.entries.filter((entry) => timelineBoxes.get(entry).checked);
}

/** @type {() => void} Somebody who comes back from another view finds the entries that they have selected. */
function openTimeline() {
  byId("timeline-link").href = location.hash;
  if (location.hash !== timelineAddress || selectedEntries().length === 0) {
    reloadTimeline();
  }
}

/** @type {() => Promise<void>} */
async function reloadTimeline() {
  timelineLoading.abort();
  timelineLoading = new AbortController();
  const { signal } = timelineLoading;
  timelineAddress = location.hash;
  showEntries(new TimelineEntries(), "Loading…");

  const progress = byId("timeline-progress");
  try {
    timelineFilter = readTimelineFilter();
    const { since, until } = timelineFilter;
    Object.assign(progress, { hidden: false, value: 0, max: Math.min(until, Date.now()) - since });

    const timeline = await loadTimeline(timelineFilter, signal, (time) => {
      progress.value = time - since;
    });
    signal.throwIfAborted();
    showEntries(timeline.listed, timelineNote(timeline));
    checkAllChanges(selectsAllOnLoad);
    byId("timeline-users").replaceChildren(...[...timeline.users].sort().map((value) => element("option", { value })));
  } catch (error) {
    if (signal.aborted) return;
    showEntries(new TimelineEntries(), error.message);
  }
  progress.hidden = true;
  selectsAllOnLoad = false;
}

/** @type {(timeline: Timeline) => string} */
function timelineNote({ listed, hidden, notes }) {
  const sentences = [`Loaded at ${formatClock(new Date())} UTC.`];
  if (listed.entries.length === 0) {
    sentences.push("No known change matches the filters.");
  } else if (listed.omitted > 0) {
    sentences.push(`${formatCount(listed.omitted)} older changes are not shown, so narrow the filters.`);
  }
  if (hidden > 0) {
    sentences.push(`Hidden changes by controllers: ${formatCount(hidden)}.`);
  }
  return [...sentences, ...notes].join(" ");
}

/** @type {(listed: TimelineEntries, note: string) => void} */
function showEntries(listed, note) {
  timelineEntries = listed;
  timelineBoxes = new Map(listed.entries.map((entry) => [entry, entryCheckbox(entry)]));

  byId("timeline-note").textContent = note;
  byId("timeline").replaceChildren(...[...timelineBoxes].map(([entry, box]) => entryItem(entry, box)).reverse());
  showUndoCommand();
}

/** @type {() => void} */
function showUndoCommand() {
  const selected = selectedEntries();
  const count = selected.reduce((sum, entry) => sum + entry.revisions.length, 0);

  const sentences = [
    `Selected changes: ${formatCount(count)}.`,
    "The command prints a plan. Add --apply to carry it out.",
    "A field keeps the value of a later change that is not selected. A run of Helm needs all of its changes.",
  ];
  if (selected.some(hasCreation)) {
    sentences.push("Created objects are deleted, unless they hold data, or have a later change that is not selected.");
  }
  byId("undo-note").textContent = count > 0 ? sentences.join(" ") : "Select changes to get the command that undoes them.";

  const { omitted } = timelineEntries;
  const warning = `The command will leave out ${formatCount(omitted)} older changes, which are not shown. Set "Until" to reach them.`;
  byId("undo-warning").textContent = count > 0 && omitted > 0 ? warning : "";

  const command = count > 0 ? [commandLine(undoCommand(timelineEntries, selected, timelineFilter))] : [];
  byId("undo-commands").replaceChildren(...command);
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
  selectsAllOnLoad = isSelected && (location.hash !== timelineAddress || !byId("timeline-progress").hidden);
  checkAllChanges(isSelected);
}

/** @type {(isSelected: boolean) => void} */
function checkAllChanges(isSelected) {
  for (const box of timelineBoxes.values()) {
    box.checked = isSelected && !box.disabled;
  }
  showUndoCommand();
}

byId("timeline-reload").addEventListener("click", reloadTimeline);
byId("timeline").addEventListener("change", showUndoCommand);
byId("timeline-all").addEventListener("click", () => selectAllChanges(true));
byId("timeline-none").addEventListener("click", () => selectAllChanges(false));

views.set("timeline", { navigate: openTimeline });
