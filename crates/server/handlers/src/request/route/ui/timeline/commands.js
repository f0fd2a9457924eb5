// The command that undoes a selection of changes. It names revisions, so it means the same when it is run later.

/** @type {(listed: TimelineEntries, selected: Entry[], filter: TimelineFilter) => string[]} The words of the command. */
function undoCommand(listed, selected, filter) {
  const scope = filter.namespace ? `namespace/${filter.namespace}` : "-A";
  const ranges = selectedRanges(listed.undoable, new Set(selected.flatMap((entry) => entry.revisions)));
  const list = ranges.map(([first, last]) => (first === last ? first : `${first}-${last}`)).join(",");

  const deletion = selected.some(hasCreation) ? ["--delete-created"] : [];
  return ["pintle revert", shellWord(scope), `--revisions ${list}`, ...deletion];
}

/** @type {(entry: Entry) => boolean} */
function hasCreation(entry) {
  return entry.first.action === "created";
}

/**
 * A range ends only before a change that a command would undo, and that is not selected. So a burst stays short.
 * @type {(undoable: number[], selected: Set<number>) => Array<[number, number]>}
 */
function selectedRanges(undoable, selected) {
  /** @type {Array<[number, number]>} */
  const ranges = [];
  let isInRange = false;
  for (const revision of undoable) {
    if (selected.has(revision) && isInRange) {
      ranges.at(-1)[1] = revision;
    } else if (selected.has(revision)) {
      ranges.push([revision, revision]);
    }
    isInRange = selected.has(revision);
  }
  return ranges;
}

/**
 * Quotes a name for bash or zsh. Its owner may have chosen it so that a shell would run it.
 * @type {(text: string) => string}
 */
function shellWord(text) {
  if (/^[\w@:./+-]+$/.test(text)) return text;
  if (/^[ -~]+$/.test(text) && !/['\\]/.test(text)) return `'${text}'`;

  const escaped = [...new TextEncoder().encode(text)].map((byte) => {
    const character = String.fromCharCode(byte);
    return /[\w@:. -]/.test(character) ? character : `\\x${byte.toString(16).padStart(2, "0")}`;
  });
  return `$'${escaped.join("")}'`;
}
