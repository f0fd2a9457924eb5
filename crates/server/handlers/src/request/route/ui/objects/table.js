// The objects of one resource with the columns of `kubectl get`, kept current by a watch.

const OBJECTS_MAX = 500;
const EVENTS_MAX = 100;

class ObjectTable {
  constructor(resource, namespace) {
    this.resource = resource;
    this.namespace = namespace;
    this.controller = new AbortController();
    this.columns = [];
    this.rows = new Map();
    this.selectedKey = "";
    this.isCut = false;
    this.isListed = false;
  }

  // The path of a custom resource changes with its versions.
  shows(resource, namespace) {
    const isSameResource = resource?.name === this.resource.name && resource.base === this.resource.base;
    return isSameResource && namespace === this.namespace;
  }

  // Lists again whenever the watch ends, until `stop` is called.
  async run() {
    const { signal } = this.controller;

    while (!signal.aborted) {
      try {
        await this.listAndWatch(signal);
      } catch (error) {
        if (signal.aborted) return;
        byId("objects-note").textContent = error.message;
      }
      await sleep(POLL_MS);
    }
  }

  stop() {
    this.controller.abort();
    for (const id of ["objects-head", "objects", "objects-note", "events"]) {
      byId(id).replaceChildren();
    }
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

  async listAndWatch(signal) {
    const path = collectionPath(this.resource, this.namespace);
    const options = { accept: ACCEPT_TABLE, signal };

    const table = await getJson(`${path}?limit=${OBJECTS_MAX}`, options);
    signal.throwIfAborted();
    this.showList(table);
    // The selected object may have changed while no watch was open.
    reloadPane();

    const events = watchEvents(`${path}?watch=true&resourceVersion=${table.metadata.resourceVersion}`, options);
    for await (const { type, object } of events) {
      if (type === "ERROR" || signal.aborted) return;
      this.showEvent(type, object.rows[0]);
    }
  }

  showList(table) {
    const columns = table.columnDefinitions.map((column, index) => ({ ...column, index }));
    // A CRD may add another column of that name.
    const nameColumn = columns.find((column) => column.name === "Name");
    this.columns = columns.filter((column) => !column.priority && column !== nameColumn);
    const titles = this.columns.map((column) => column.name);
    byId("objects-head").replaceChildren(tableRow(["Name", ...titles], "th"));

    this.rows.clear();
    byId("objects").replaceChildren();
    for (const row of table.rows ?? []) {
      this.showRow(row);
    }

    this.isCut = Boolean(table.metadata.continue);
    this.showNote();

    if (!this.isListed) {
      this.isListed = true;
      this.revealSelection();
    }
  }

  showEvent(type, row) {
    const { metadata } = row.object;
    const key = objectKey(metadata);

    if (type === "DELETED") {
      this.rows.get(key)?.remove();
      this.rows.delete(key);
    } else if (this.rows.has(key) || this.rows.size < OBJECTS_MAX) {
      this.showRow(row);
    } else {
      this.isCut = true;
    }
    this.showNote();

    byId("events").prepend(tableRow([formatClock(new Date()), type, this.link(key), metadata.resourceVersion]));
    byId("events").children[EVENTS_MAX]?.remove();

    if (key === this.selectedKey) {
      reloadPane();
    }
  }

  showRow({ cells, object }) {
    const key = objectKey(object.metadata);
    if (!this.rows.has(key)) {
      this.rows.set(key, tableRow([this.link(key)]));
      byId("objects").append(this.rows.get(key));
      this.select(this.selectedKey);
    }

    // The first cell stays, and keeps the focus.
    const row = this.rows.get(key);
    while (row.cells.length > 1) {
      row.lastChild.remove();
    }
    row.append(...this.columns.map((column) => objectCell(column, cells[column.index])));
  }

  showNote() {
    let note = "";
    if (this.isCut) {
      note = `Only ${OBJECTS_MAX} objects are shown.`;
    } else if (this.rows.size === 0) {
      note = "No objects.";
    }
    byId("objects-note").textContent = note;
  }

  link(key) {
    return selectionLink({ resource: this.resource.name, namespace: this.namespace, object: key }, key);
  }
}

// Longer texts, such as the message of an Event, wrap.
const CELL_LENGTH_MAX = 24;

function objectCell(column, value) {
  const text = String(value ?? "");
  const parts = withAdvancingAge(column, text);
  if (parts) return element("td", {}, ...parts);

  return element("td", {}, text.length > CELL_LENGTH_MAX ? wrapping(text) : text);
}
