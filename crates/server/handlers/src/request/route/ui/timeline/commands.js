// The commands that undo a selection of changes. They name revisions, so they mean the same when they are run later.

/** @typedef {{user: ?string, first: number, last: number}} Run Selected changes of one user, with no other one of that user between. */

/**
 * The words of each command. The newest changes are undone first.
 * @type {(changes: Change[], selected: Set<Change>, filter: TimelineFilter) => string[][]}
 */
function undoCommands(changes, selected, filter) {
  const scope = filter.namespace ? `namespace/${filter.namespace}` : "-A";
  const runs = selectedRuns(changes, selected, filter).sort((a, b) => b.last - a.last);

  return runs.map(({ user, first, last }) => {
    const users = user === null ? "--all-users" : `--user=${shellWord(user)}`;
    return ["pintle revert", shellWord(scope), users, `--since revision=${first - 1}`, `--until revision=${last}`];
  });
}

/** @type {(changes: Change[], selected: Set<Change>, filter: TimelineFilter) => Run[]} */
function selectedRuns(changes, selected, filter) {
  /** @type {Run[]} */
  const runs = [];
  /** @type {Map<?string, Run>} */
  const open = new Map();

  for (const change of changes) {
    if (selected.has(change)) {
      // A filter by an impersonator hides other changes of the impersonated user, which must not be undone.
      const user = filter.user || (change.author?.user ?? null);
      if (!open.has(user)) {
        open.set(user, { user, first: change.revision, last: change.revision });
        runs.push(open.get(user));
      }
      open.get(user).last = change.revision;
      continue;
    }

    for (const user of open.keys()) {
      if (user === null || isChangeBy(change, user)) {
        open.delete(user);
      }
    }
  }
  return runs;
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
