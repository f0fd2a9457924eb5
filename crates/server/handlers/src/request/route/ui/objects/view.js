// The view Objects: makes its lists and its pane follow the selection in the address.

let objectSelection = selectionInAddress();
let objectTable = null;

function followSelection() {
  objectSelection = selectionInAddress();
  const { namespace, name, object } = objectSelection;
  const resource = findResource(objectSelection.resource);

  // The way back from another view leads to the same selection.
  byId("objects-link").href = selectionAddress(objectSelection);
  byId("objects-title").replaceChildren(wrapping(objectSelection.resource));
  byId("namespace").value = namespace;
  byId("name").value = name;
  byId("namespace").disabled = !resource?.namespaced;
  showResourceList(objectSelection);

  if (objectTable && !objectTable.shows(resource, namespace)) {
    objectTable.stop();
    objectTable = null;
  }
  if (!resource) {
    byId("objects-note").textContent = resources.length > 0 ? "This server stores no such resource." : "";
    closePane();
    return;
  }

  if (!objectTable) {
    objectTable = new ObjectTable(resource, namespace);
    objectTable.run();
  }
  objectTable.filter(name);
  objectTable.select(object);

  if (object) {
    openPane(resource, objectSelection);
    objectTable.revealSelection();
    revealPane("object-pane");
  } else {
    closePane();
  }
}

// The filter takes any name, because a user may have rights in a namespace without the right to list namespaces.
async function suggestNamespaces() {
  const path = `/api/v1/namespaces?limit=${LIST_PAGE_SIZE}`;
  const table = await getJson(path, { accept: ACCEPT_TABLE }).catch(() => ({}));

  const names = (table.rows ?? []).map((row) => row.object.metadata.name);
  byId("namespaces").replaceChildren(...names.map((name) => new Option(name)));
}

function filterByNamespace() {
  const namespace = byId("namespace").value.trim();
  location.hash = selectionAddress({ resource: objectSelection.resource, namespace, name: objectSelection.name });
}

// It follows each key, so it adds no entry to the browser's history, and leaves the pane alone.
function filterByName() {
  objectSelection = { ...objectSelection, name: byId("name").value };
  byId("objects-link").href = selectionAddress(objectSelection);
  history.replaceState(null, "", selectionAddress(objectSelection));
  objectTable?.filter(objectSelection.name);
}

// The arrow keys move the selection. Without one, the down arrow selects the first row.
function selectNeighbor(event) {
  const body = byId("objects");
  const row = event.target.closest("tr") ?? body.querySelector("[aria-current]");
  const neighbors = { ArrowUp: row?.previousSibling, ArrowDown: row ? row.nextSibling : body.firstChild };
  const link = neighbors[event.key]?.querySelector("a");
  if (!link) return;

  event.preventDefault();
  link.focus();
  location.replace(link.href);
}

function refreshObjects(_state, isShown) {
  if (!isShown) return;

  // The CRD of the resource may be new, changed or deleted.
  if (!objectTable?.shows(findResource(objectSelection.resource), objectSelection.namespace)) {
    followSelection();
  }
  showResourceList(objectSelection);
}

byId("filter").addEventListener("input", () => showResourceList(objectSelection));
byId("namespace").addEventListener("focus", suggestNamespaces);
byId("namespace").addEventListener("change", filterByNamespace);
byId("name").addEventListener("input", filterByName);
byId("objects-more").addEventListener("click", () => objectTable.showMore());
byId("objects-region").addEventListener("keydown", selectNeighbor);
views.set("objects", { refresh: refreshObjects, navigate: followSelection });
