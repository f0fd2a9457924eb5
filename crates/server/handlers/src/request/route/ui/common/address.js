// The address says what is shown, so that links, bookmarks and the back button work:
// #objects?resource=deployments.apps&namespace=shop&object=shop/web

// Each view by its name. Its `refresh(state, isShown)` gets each response of /ui/state. Its `navigate()` is called
// when the address changes. Both are optional.
const views = new Map();

function currentView() {
  const [name] = location.hash.slice(1).split("?");
  return views.has(name) ? name : "objects";
}

/** @type {() => URLSearchParams} */
function parametersInAddress() {
  const [, query] = location.hash.split("?");
  return new URLSearchParams(query);
}

// `namespace` and `name` are the filters of the list, and `object` the key of the object in the pane.
function selectionInAddress() {
  const parameters = parametersInAddress();

  return {
    resource: parameters.get("resource") ?? "namespaces",
    namespace: parameters.get("namespace") ?? "",
    name: parameters.get("name") ?? "",
    object: parameters.get("object") ?? "",
  };
}

function selectionAddress(selection) {
  const given = Object.entries(selection).filter(([, value]) => value);
  return `#objects?${new URLSearchParams(given)}`;
}

function selectionLink(selection, text) {
  return element("a", { href: selectionAddress(selection) }, wrapping(text));
}

// The link filters by the object's namespace, because the user may have no rights in others.
function objectLink(resource, metadata) {
  const key = objectKey(metadata);
  return selectionLink({ resource, namespace: metadata.namespace, object: key }, key);
}

function resourceLink(resource) {
  return selectionLink({ resource }, resource);
}
