// Draws the entries of the timeline.

// A longer diff is folded.
const OPEN_DIFF_LINES_MAX = 12;

/** @type {(entry: Entry) => HTMLInputElement} */
function entryCheckbox({ first, revisions }) {
  const more = revisions.length > 1 ? `, and ${revisions.length - 1} more` : "";
  const ariaLabel = `Select revision ${first.revision}: ${first.object} ${first.action}${more}`;
  // Controllers follow by themselves when the cause of their changes is undone.
  return element("input", { type: "checkbox", ariaLabel, disabled: first.isByController });
}

/** @type {(entry: Entry, checkbox: HTMLInputElement) => HTMLElement} */
function entryItem(entry, checkbox) {
  return element("li", {}, checkbox, ...(entry.revisions.length > 1 ? burstParts(entry) : changeParts(entry.first)));
}

/** @type {(change: Change) => Array<HTMLElement | ?string>} */
function changeParts(change) {
  const [resource] = change.object.split("/");
  const facts = [historyTime(change), `revision ${change.revision}`, ...change.managers];

  const lines = change.diff.map(historyLine);
  const diff = lines.length > OPEN_DIFF_LINES_MAX ? [folded(`Diff of ${lines.length} lines`, lines)] : lines;
  return [entryTitle(change, `${resource} `, changeLink(change)), entryFacts(facts), change.problem, ...diff];
}

/** @type {(entry: Entry) => HTMLElement[]} */
function burstParts({ first, last, revisions, changes }) {
  const [resource] = first.object.split("/");
  const title = entryTitle(first, `${formatCount(revisions.length)} ${first.action === "changed" ? "times in " : ""}${resource}`);
  const facts = [`${historyTime(first)} to ${historyTime(last)}`, `revisions ${first.revision} to ${last.revision}`];

  const examples = changes.map((change) => element("div", {}, changeLink(change), ...change.diff.slice(0, OPEN_DIFF_LINES_MAX).map(historyLine)));
  return [title, entryFacts(facts), folded(`The first ${changes.length}`, examples)];
}

/** @type {(change: Change, ...object: Array<HTMLElement | string>) => HTMLElement} */
function entryTitle(change, ...object) {
  const verb = change.action === "terminating" ? "began to delete" : change.action;
  const action = element("b", { className: change.action }, verb);
  return element("p", {}, element("b", {}, historyUser(change)), " ", action, " ", ...object);
}

/** @type {(facts: string[]) => HTMLElement} */
function entryFacts(facts) {
  return element("p", { className: "quiet" }, facts.join(" · "));
}

/** @type {(change: Change) => HTMLElement} */
function changeLink({ object, namespace }) {
  const [resource, name] = object.split("/");
  return objectLink(resource, { namespace, name });
}

/** @type {(summary: string, parts: HTMLElement[]) => HTMLElement} */
function folded(summary, parts) {
  return element("details", {}, element("summary", {}, summary), ...parts);
}
