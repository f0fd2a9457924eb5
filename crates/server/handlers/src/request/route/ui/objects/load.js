// Reads one object for the pane. The values of a Secret never leave this file.

const HIDDEN_VALUE = "(hidden)";

// Returns null if there is no such object. It lists, so that the page needs no right to `get`, which also allows
// proxies and exec.
async function loadObject(resource, key) {
  const [name, namespace] = key.split("/").reverse();
  const escapedName = name.replace(/[\\,=]/g, "\\$&");
  const query = new URLSearchParams({ fieldSelector: `metadata.name=${escapedName}` });

  const list = await getJson(`${collectionPath(resource, namespace)}?${query}`);
  const [item] = list.items;
  if (!item) return null;

  if (resource.name === "secrets") {
    hideSecretValues(item);
  }

  // The items of built-in lists have no kind. The order is that of a manifest.
  const kind = list.kind.replace(/List$/, "");
  return { apiVersion: list.apiVersion, kind, metadata: item.metadata, ...item };
}

// Annotations are hidden too: `kubectl apply` copies the whole Secret into one.
function hideSecretValues(secret) {
  for (const values of [secret.data, secret.metadata.annotations]) {
    for (const key of Object.keys(values ?? {})) {
      values[key] = HIDDEN_VALUE;
    }
  }
}
