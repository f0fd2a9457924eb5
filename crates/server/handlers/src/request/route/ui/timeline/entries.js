// Turns changes into the entries of the timeline. A burst, such as that of `kubectl delete --all`, is one entry.

// A day of a large cluster has more entries than a page can hold.
const TIMELINE_ENTRIES_MAX = 1000;
// Up to this number, the changes of a burst are entries of their own. A larger burst keeps as many to show.
const BURST_CHANGES_MAX = 50;
const BURST_GAP_MS = 60_000;

/**
 * One write of an object, as /debug/history reports it. Times are milliseconds since 1970.
 * @typedef {object} Change
 * @property {number} revision
 * @property {number} time
 * @property {number} justBefore
 * @property {boolean} isTimeExact
 * @property {string} namespace
 * @property {string} object Resource and name, such as `deployments.apps/web`.
 * @property {string} action
 * @property {?{user: string, impersonator: ?string}} author
 * @property {boolean} isByController
 * @property {string[]} managers
 * @property {string[]} diff
 * @property {?string} problem
 */

/**
 * Changes with the same user, action and resource.
 * @typedef {object} Entry
 * @property {Change} first
 * @property {Change} last
 * @property {number[]} revisions Those of all its changes.
 * @property {Change[]} changes The first ones.
 */

/** @type {(change: Change) => Entry} */
function entryOf(change) {
  return { first: change, last: change, revisions: [change.revision], changes: [change] };
}

class TimelineEntries {
  constructor() {
    /** @type {Map<string, Entry>} The bursts that may go on. */
    this.open = new Map();
    /** @type {Entry[]} The newest ones, oldest first. */
    this.entries = [];
    // The number of older changes.
    this.omitted = 0;
    /** @type {number[]} The revisions of all changes that a command can undo, also of those that a filter hides. */
    this.undoable = [];
  }

  /** @type {(change: Change) => void} Takes the changes in the order of their revisions. */
  add(change) {
    const [resource] = change.object.split("/");
    const key = JSON.stringify([change.author?.user, change.author?.impersonator, change.isByController, change.action, resource]);

    for (const [openKey, burst] of this.open) {
      // Controllers do many things at once, so their bursts may overlap.
      const isInterrupted = openKey !== key && !burst.first.isByController && change.author?.user === burst.first.author?.user;
      if (isInterrupted || change.time - burst.last.time > BURST_GAP_MS) {
        this.close(openKey);
      }
    }

    const burst = this.open.get(key);
    if (!burst) {
      this.open.set(key, entryOf(change));
      return;
    }
    burst.last = change;
    burst.revisions.push(change.revision);
    if (burst.revisions.length <= BURST_CHANGES_MAX) {
      burst.changes.push(change);
    }
  }

  finish() {
    for (const key of this.open.keys()) {
      this.close(key);
    }
    this.keepNewest();
  }

  close(key) {
    const burst = this.open.get(key);
    this.open.delete(key);

    if (burst.revisions.length > BURST_CHANGES_MAX) {
      this.entries.push(burst);
    } else {
      this.entries.push(...burst.changes.map(entryOf));
    }
    if (this.entries.length > 2 * TIMELINE_ENTRIES_MAX) {
      this.keepNewest();
    }
  }

  keepNewest() {
    this.entries.sort((a, b) => a.last.revision - b.last.revision);
    for (const entry of this.entries.splice(0, Math.max(0, this.entries.length - TIMELINE_ENTRIES_MAX))) {
      this.omitted += entry.revisions.length;
    }
  }
}
