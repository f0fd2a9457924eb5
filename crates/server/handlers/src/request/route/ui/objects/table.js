// The table of one resource with the columns of `kubectl get`, and its live events.

// The number of rows at first, and of those that "Show more" adds.
const ROWS_STEP = 500;
const EVENTS_MAX = 100;
// Events that arrive within this time are drawn together.
const DRAW_DELAY_MS = 100;

class ObjectTable {
  constructor(resource, namespace) {
    this.resource = resource;
    this.namespace = namespace;
    this.list = new ObjectList(resource, namespace);
    this.controller = new AbortController();
    this.name = "";
    this.rowsMax = ROWS_STEP;
    this.columns = [];
    // The element of each shown object by its key, and the row of the list that each element shows.
    this.rows = new Map();
    this.drawn = new WeakMap();
    this.undrawnEvents = [];
    this.drawTimer = null;
    this.selectedKey = "";
    this.isListed = false;
  }

  // The path of a custom resource changes with its versions.
  shows(resource, namespace) {
    const isSameResource = resource?.name === this.resource.name && resource.base === this.resource.base;
    return isSameResource && namespace === this.namespace;
  }

  // Lists and watches until `stop` is called. A table that nobody sees sends no requests, and catches up later.
  async run() {
    const { signal } = this.controller;
    let wasSeen = true;

    while (!signal.aborted) {
      try {
        const isSeen = !document.hidden && currentView() === "objects";
        if (isSeen) {
          await this.update(signal);
        }
        // A watch does not notice that another cluster has taken the address meanwhile, so a list follows.
        if (isSeen && !wasSeen) {
          this.list.revision = "";
        }
        wasSeen = isSeen;
        await sleep(WATCH_PAUSE_MS);
      } catch (error) {
        if (signal.aborted) return;

        this.list.revision = "";
        byId("objects-note").textContent = error.message;
        await sleep(POLL_MS);
      }
    }
  }

  stop() {
    this.controller.abort();
    clearTimeout(this.drawTimer);
    for (const id of ["objects-head", "objects", "objects-note", "events"]) {
      byId(id).replaceChildren();
    }
    byId("objects-more").hidden = true;
  }

  filter(name) {
    if (name === this.name) return;

    this.name = name;
    this.rowsMax = ROWS_STEP;
    byId("objects-region").scrollTop = 0;
    this.drawSoon();
  }

  showMore() {
    this.rowsMax += ROWS_STEP;
    this.drawSoon();
  }

  select(key) {
    this.rows.get(this.selectedKey)?.removeAttribute("aria-current");
    this.rows.get(key)?.setAttribute("aria-current", "true");
    this.selectedKey = key;
  }

  // `scrollIntoView` would also scroll a narrow page away from the pane.
  revealSelection() {
    const row = this.rows.get(this.selectedKey);
    if (!row) return;

    const region = byId("objects-region");
    const top = row.offsetTop - region.scrollTop;
    if (top < 0 || top + row.offsetHeight / 2 > region.clientHeight) {
      region.scrollTop = row.offsetTop - region.clientHeight / 2;
    }
  }

  async update(signal) {
    if (!this.list.revision || this.needsMoreRows()) {
      await this.readPages(signal);
      // The selected object may have changed between the last event and the list.
      reloadPane();
    }

    for await (const event of this.list.changes(signal)) {
      this.undrawnEvents.push(event);
      this.drawSoon();
      if (event.key === this.selectedKey) {
        reloadPane();
      }
    }
  }

  async readPages(signal) {
    const pages = this.list.pages(signal);
    while (!(await pages.next()).done && this.needsMoreRows()) {
      // The rows stay until all are there, so that a reader keeps their place.
      byId("objects-note").textContent = `Searching… ${formatCount(this.list.rows.size)} objects so far.`;
    }
    signal.throwIfAborted();
    this.drawHead();
    this.draw();

    if (!this.isListed) {
      this.isListed = true;
      this.revealSelection();
    }
  }

  matching() {
    return this.list.matching(this.name.trim().toLowerCase());
  }

  // One row more than is shown tells that there are more.
  needsMoreRows() {
    return !this.list.isComplete && this.matching().length <= this.rowsMax;
  }

  drawHead() {
    const columns = this.list.columns.map((column, index) => ({ ...column, index }));
    // A CRD may add another column of that name.
    const nameColumn = columns.find((column) => column.name === "Name");
    this.columns = columns.filter((column) => !column.priority && column !== nameColumn);

    const titles = this.columns.map((column) => column.name);
    byId("objects-head").replaceChildren(tableRow(["Name", ...titles], "th"));
  }

  drawSoon() {
    if (this.isListed) {
      this.drawTimer ??= setTimeout(() => this.draw(), DRAW_DELAY_MS);
    }
  }

  draw() {
    clearTimeout(this.drawTimer);
    this.drawTimer = null;

    const matching = this.matching();
    this.drawRows(matching.slice(0, this.rowsMax));
    byId("objects-note").textContent = this.note(matching.length);
    byId("objects-more").hidden = matching.length <= this.rowsMax;

    const events = byId("events");
    for (const { date, type, key, revision } of this.undrawnEvents.splice(0).slice(-EVENTS_MAX)) {
      events.prepend(tableRow([formatClock(date), type, this.link(key), revision]));
      events.children[EVENTS_MAX]?.remove();
    }
  }

  // An element that stays is not moved, so it keeps the focus.
  drawRows(rows) {
    const keys = new Set(rows.map((row) => row.key));
    for (const [key, shown] of this.rows) {
      if (!keys.has(key)) {
        shown.remove();
        this.rows.delete(key);
      }
    }

    let next = byId("objects").firstChild;
    for (const row of rows) {
      if (this.rows.has(row.key)) {
        next = next.nextSibling;
      } else {
        this.rows.set(row.key, byId("objects").insertBefore(tableRow([this.link(row.key)]), next));
      }
      this.drawCells(this.rows.get(row.key), row);
    }
    this.select(this.selectedKey);
    advanceAges();
  }

  drawCells(shown, row) {
    shown.querySelector("a").href = selectionAddress(this.selectionOf(row.key));
    if (this.drawn.get(shown) === row) return;

    this.drawn.set(shown, row);
    while (shown.cells.length > 1) {
      shown.lastChild.remove();
    }
    shown.append(...this.columns.map((column) => objectCell(column, row)));
  }

  note(matchCount) {
    if (this.needsMoreRows()) return "Searching…";
    if (!this.list.isComplete) return `The first ${formatCount(this.rowsMax)} objects are shown.`;
    if (matchCount > this.rowsMax) return `${formatCount(this.rowsMax)} of ${formatCount(matchCount)} objects are shown.`;
    if (matchCount > 0) return "";
    return this.list.rows.size > 0 ? "No name matches the filter." : "No objects.";
  }

  selectionOf(key) {
    return { resource: this.resource.name, namespace: this.namespace, name: this.name, object: key };
  }

  link(key) {
    return selectionLink(this.selectionOf(key), key);
  }
}

// Longer texts, such as the message of an Event, wrap.
const CELL_LENGTH_MAX = 24;

function objectCell(column, { cells, received }) {
  const text = String(cells[column.index] ?? "");
  const parts = withAdvancingAge(column, text, received);
  if (parts) return element("td", {}, ...parts);

  return element("td", {}, text.length > CELL_LENGTH_MAX ? wrapping(text) : text);
}
