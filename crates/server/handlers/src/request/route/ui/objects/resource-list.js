// The list of resources, and its filter.

function showResourceList(selection) {
  const list = byId("resources");
  const matching = matchingResources();

  // Links are only replaced when the resources change, so that the focus keeps its place.
  const identity = JSON.stringify(matching.map(({ name, shortNames }) => [name, shortNames]));
  if (identity !== list.dataset.identity) {
    list.dataset.identity = identity;
    list.replaceChildren(...matching.map(resourceItem));
  }

  for (const [index, resource] of matching.entries()) {
    const link = list.children[index];
    link.href = selectionAddress({ resource: resource.name, namespace: selection.namespace });
    link.ariaCurrent = resource.name === selection.resource ? "true" : null;
    link.querySelector(".count").textContent = resource.objects || "";
  }
}

// What kubectl would take for the filter's text comes first, then the core group.
function matchingResources() {
  const text = byId("filter").value.trim().toLowerCase();
  const namesOf = (resource) => [resource.name, resource.plural, resource.kind.toLowerCase(), ...resource.shortNames];
  const rank = (resource) => {
    if (text && namesOf(resource).includes(text)) return 0;
    return resource.group ? 2 : 1;
  };

  const matching = resources.filter((resource) => namesOf(resource).some((name) => name.includes(text)));
  return matching.sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name));
}

function resourceItem({ plural, group, shortNames }) {
  const shortLabel = element("code", {}, shortNames.join(", "));
  const groupLabel = element("small", { className: "quiet" }, group);
  const names = element("span", { className: "wrapping" }, `${plural} `, shortLabel, groupLabel);

  const count = element("span", { className: "count quiet" });
  return element("a", {}, names, count);
}

addEventListener("keydown", (event) => {
  const isTyping = document.activeElement.matches("input[type=search]");
  if (event.key !== "/" || isTyping || currentView() !== "objects") return;

  event.preventDefault();
  byId("filter").focus();
  byId("filter").select();
});

byId("filter").addEventListener("keydown", (event) => {
  if (event.key !== "Enter") return;

  byId("resources").firstChild?.click();
  byId("objects-region").focus();
});
