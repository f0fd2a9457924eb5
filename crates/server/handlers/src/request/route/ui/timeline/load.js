// Reads the changes of a period from /debug/history, page by page.

/** @typedef {{namespace: string, user: string, since: number, until: number, showsControllers: boolean}} TimelineFilter */

/**
 * @typedef {object} Timeline
 * @property {TimelineEntries} listed The changes that match the filter.
 * @property {number} hidden The number of changes by controllers that are left out.
 * @property {Set<string>} users
 * @property {Set<string>} notes
 */

/** @type {() => Timeline} */
function emptyTimeline() {
  return { listed: new TimelineEntries(), hidden: 0, users: new Set(), notes: new Set() };
}

/** @type {(change: Change, text: string) => boolean} Whether the name of its user or impersonator has a text. */
function isByUser({ author }, text) {
  return [author?.user, author?.impersonator].some((name) => name?.toLowerCase().includes(text.toLowerCase()));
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

  const timeline = emptyTimeline();
  for (;;) {
    /** @type {{changes: Change[], notes: string[], gaps: Array<{text: string, afterRevision: number}>, reach: string, next: ?string}} */
    const page = await getJson(`/debug/history?${query}`, { signal });
    const inPeriod = page.changes.filter((change) => change.justBefore < filter.until);
    addToTimeline(timeline, inPeriod, filter);
    // The time before history begins is no loss on a new cluster, and `reach` says when that is.
    const start = page.gaps.find((gap) => gap.afterRevision === 0);
    for (const note of page.notes.filter((text) => text !== start?.text)) {
      timeline.notes.add(note);
    }

    if (!page.next || inPeriod.length < page.changes.length) {
      timeline.listed.finish();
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

    if (!change.isByController) {
      timeline.listed.undoable.push(change.revision);
    }

    if (filter.user && !isByUser(change, filter.user)) {
      if (!change.author && !isHidden) {
        timeline.notes.add("Some changes have no known user, and are left out.");
      }
    } else if (isHidden) {
      timeline.hidden += 1;
    } else {
      timeline.listed.add(change);
    }
  }
}
