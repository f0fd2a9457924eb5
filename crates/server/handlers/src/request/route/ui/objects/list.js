// The rows of one resource, kept current by watches. It reads only as many pages as the table needs.

const LIST_PAGE_SIZE = 1000;
// Over HTTP/1.1, as with `kubectl proxy`, all tabs of a browser share six connections. So no tab keeps one: each watch
// is short, and the next one goes on from its last revision.
const WATCH_SECONDS = 1;
const WATCH_PAUSE_MS = 300;

/** @typedef {{key: string, cells: any[], received: number}} ObjectRow */

class ObjectList {
  constructor(resource, namespace) {
    this.resource = resource;
    this.namespace = namespace;
    this.columns = [];
    /** @type {Map<string, ObjectRow>} */
    this.rows = new Map();
    // The rows are all objects up to this key, in the order of the server. It is null if there are no others.
    this.lastKey = "";
    this.revision = "";
  }

  get isComplete() {
    return this.lastKey === null;
  }

  /** @type {(text: string) => ObjectRow[]} The rows whose key has a text in lower case, in order. */
  matching(text) {
    const rows = [...this.rows.values()].filter((row) => row.key.toLowerCase().includes(text));
    return rows.sort((a, b) => (a.key < b.key ? -1 : 1));
  }

  // Starts again with the first page, because later ones would be older than the events so far. Yields after each.
  async *pages(signal) {
    const query = new URLSearchParams({ limit: String(LIST_PAGE_SIZE) });
    const rows = new Map();

    do {
      const table = await getJson(`${this.path()}?${query}`, { accept: ACCEPT_TABLE, signal });
      signal.throwIfAborted();

      const page = (table.rows ?? []).map(objectRow);
      for (const row of page) {
        rows.set(row.key, row);
      }
      this.rows = rows;
      this.columns = table.columnDefinitions;
      this.revision = table.metadata.resourceVersion;
      this.lastKey = table.metadata.continue ? (page.at(-1)?.key ?? this.lastKey ?? "") : null;

      query.set("continue", table.metadata.continue);
      yield;
    } while (!this.isComplete);
  }

  // Applies and yields the events of one watch. If the server no longer has them, `revision` is empty afterwards.
  async *changes(signal) {
    const query = `watch=true&timeoutSeconds=${WATCH_SECONDS}&resourceVersion=${this.revision}`;

    for await (const { type, object } of watchEvents(`${this.path()}?${query}`, { accept: ACCEPT_TABLE, signal })) {
      signal.throwIfAborted();
      if (type === "ERROR") {
        this.revision = "";
        return;
      }

      this.revision = object.metadata.resourceVersion;
      const row = objectRow(object.rows[0]);
      if (type === "DELETED") {
        this.rows.delete(row.key);
      } else if (this.isComplete || this.rows.has(row.key) || row.key <= this.lastKey) {
        this.rows.set(row.key, row);
      }
      yield { type, key: row.key, revision: this.revision, date: new Date() };
    }
  }

  path() {
    return collectionPath(this.resource, this.namespace);
  }
}

/** @type {(row: any) => ObjectRow} */
function objectRow({ cells, object }) {
  return { key: objectKey(object.metadata), cells, received: Date.now() };
}
