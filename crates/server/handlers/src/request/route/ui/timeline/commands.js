// The commands that undo a selection of changes. They name revisions, so they mean the same when they are run later.

/**
 * The selected changes that one command undoes. Its users have no other change between its revisions.
 * @typedef {object} Run
 * @property {Set<?string>} users `null` stands for an unknown user, whom only --all-users selects.
 * @property {number} first
 * @property {number} last
 * @property {Change[]} skipped The changes since the first one that are not selected.
 */

/**
 * The words of each command. The newest changes are undone first.
 * @type {(changes: Change[], selected: Set<Change>, filter: TimelineFilter) => string[][]}
 */
function undoCommands(changes, selected, filter) {
  const scope = filter.namespace ? `namespace/${filter.namespace}` : "-A";

  return selectedRuns(changes, selected, filter).reverse().map(({ users, first, last }) => {
    const flags = users.has(null) ? ["--all-users"] : [...users].map((user) => `--user=${shellWord(user)}`);
    return ["pintle revert", shellWord(scope), ...flags, `--since revision=${first - 1}`, `--until revision=${last}`];
  });
}

/**
 * As few runs as possible, because a command keeps each field that was changed after its run.
 * @type {(changes: Change[], selected: Set<Change>, filter: TimelineFilter) => Run[]}
 */
function selectedRuns(changes, selected, filter) {
  /** @type {Run[]} */
  const runs = [];
  for (const change of changes) {
    const run = runs.at(-1);
    if (!selected.has(change)) {
      run?.skipped.push(change);
      continue;
    }

    // A filter by an impersonator hides other changes of the impersonated user, which must not be undone.
    const user = filter.user || (change.author?.user ?? null);
    if (run && !run.skipped.some((skipped) => isUndoneWith(skipped, [...run.users, user]))) {
      run.users.add(user);
      run.last = change.revision;
    } else {
      runs.push({ users: new Set([user]), first: change.revision, last: change.revision, skipped: [] });
    }
  }
  return runs;
}

/** @type {(change: Change, users: Array<?string>) => boolean} */
function isUndoneWith(change, users) {
  return users.some((user) => (user === null ? !change.isByController : isChangeBy(change, user)));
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
