// Reads the changes of a period from /debug/history, page by page.

// A day of a large cluster has more changes than a page can hold.
const TIMELINE_CHANGES_MAX = 1000;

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

/** @typedef {{namespace: string, user: string, since: number, until: number, showsControllers: boolean}} TimelineFilter */

/**
 * @typedef {object} Timeline
 * @property {Change[]} changes The newest that match the filter, oldest first.
 * @property {number} matching The number of all that match it.
 * @property {number} hidden The number of changes by controllers that are left out.
 * @property {Set<string>} users
 * @property {Set<string>} notes
 */

/** @type {(change: Change, user: string) => boolean} */
function isChangeBy({ author }, user) {
  return author?.user === user || author?.impersonator === user;
}

/**
 * @param {TimelineFilter} filter
 * @param {AbortSignal} signal
 * @param {(time: number) => void} reportProgress Gets the time up to which the changes are read.
 * @returns {Promise<Timeline>}
 */
async function loadTimeline(filter, signal, reportProgress) {
  const query = new URLSearchParams(filter.namespace ? { namespace: filter.namespace } : { allNamespaces: "true" });
  query.set("since", String(filter.since));

  /** @type {Timeline} */
  const timeline = { changes: [], matching: 0, hidden: 0, users: new Set(), notes: new Set() };
  for (;;) {
    /** @type {{changes: Change[], notes: string[], reach: string, next: ?string}} */
    const page = await getJson(`/debug/history?${query}`, { signal });
    const inPeriod = page.changes.filter((change) => change.justBefore < filter.until);
    addToTimeline(timeline, inPeriod, filter);
    for (const note of page.notes) {
      timeline.notes.add(note);
    }

    if (!page.next || inPeriod.length < page.changes.length) {
      timeline.notes.add(page.reach);
      return timeline;
    }
    if (inPeriod.length > 0) {
      reportProgress(inPeriod.at(-1).time);
    }
    query.set("continue", page.next);
  }
}

/** @type {(timeline: Timeline, changes: Change[], filter: TimelineFilter) => void} */
function addToTimeline(timeline, changes, filter) {
  for (const change of changes) {
    const isHidden = change.isByController && !filter.showsControllers;
    if (change.author && !isHidden) {
      timeline.users.add(change.author.user);
    }

    if (filter.user && !isChangeBy(change, filter.user)) {
      if (!change.author && !isHidden) {
        timeline.notes.add("Some changes have no known user, and are left out.");
      }
    } else if (isHidden) {
      timeline.hidden += 1;
    } else {
      timeline.matching += 1;
      timeline.changes.push(change);
    }
  }
  timeline.changes = timeline.changes.slice(-TIMELINE_CHANGES_MAX);
}
