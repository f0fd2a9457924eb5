// The view of storage members and watchers.

function refreshStorage(state, isShown) {
  if (!isShown) return;

  replaceRows("members", state.members.map(memberRow));

  const watched = resources.filter((resource) => resource.watchers > 0);
  watched.sort((a, b) => b.watchers - a.watchers || a.name.localeCompare(b.name));
  replaceRows("watchers", watched.map(watchersRow));
}

function memberRow({ address, id, role, revision, bytes, error }) {
  const place = wrapping(address || "in this process");
  if (error) return tableRow([place, "", wrapping(error), "", ""]);
  return tableRow([place, id, role, revision, formatSize(bytes)]);
}

function watchersRow({ name, watchers, objects, revision }) {
  return tableRow([resourceLink(name), watchers, objects, revision]);
}

views.set("storage", { refresh: refreshStorage });
