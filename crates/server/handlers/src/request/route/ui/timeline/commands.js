// The commands that undo a selection of changes. They name revisions, so they mean the same when they are run later.

/**
 * The selected changes that one command undoes. Its users have no other change between its revisions.
 * @typedef {object} Run
 * @property {Set<?string>} users
 * @property {number} first
 * @property {number} last
 */

/**
 * The words of each command. The newest changes are undone first.
 * @type {(listed: TimelineEntries, selected: Set<Entry>, filter: TimelineFilter) => string[][]}
 */
function undoCommands(listed, selected, filter) {
  const scope = filter.namespace ? `namespace/${filter.namespace}` : "-A";

  return selectedRuns(listed, selected).reverse().map(({ users, first, last }) => {
    const flags = users.has(null) ? ["--all-users"] : [...users].map((user) => `--user=${shellWord(user)}`);
    return ["pintle revert", shellWord(scope), ...flags, `--since revision=${first - 1}`, `--until revision=${last}`];
  });
}

/**
 * As few runs as possible, because a command keeps each field that was changed after its run.
 * @type {(listed: TimelineEntries, selected: Set<Entry>) => Run[]}
 */
function selectedRuns({ entries, omittedUntil }, selected) {
  const skipped = entries.filter((entry) => !selected.has(entry));

  /** @type {Run[]} */
  const runs = [];
  for (const { user, first, last } of [...selected].sort((a, b) => a.first.revision - b.first.revision)) {
    const run = runs.at(-1);
    const longer = run && { users: new Set([...run.users, user]), first: run.first, last: Math.max(run.last, last.revision) };

    // A long burst may begin among the changes that are not listed.
    if (longer && longer.first > omittedUntil && !skipped.some((entry) => reaches(longer, entry))) {
      runs[runs.length - 1] = longer;
    } else {
      runs.push({ users: new Set([user]), first: first.revision, last: last.revision });
    }
  }
  return runs;
}

/** @type {(run: Run, entry: Entry) => boolean} Whether the command of a run may undo a change of an entry. */
function reaches(run, { first, last }) {
  const overlaps = first.revision <= run.last && last.revision >= run.first;
  return overlaps && [...run.users].some((user) => isUndoneWith(first, user));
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
