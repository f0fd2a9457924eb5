// The pane with the selected object: its owners, its field managers, its history and its YAML.

const YAML_LINES_MAX = 5000;
// The style sheet has as many.
const MANAGER_COLORS = 5;

// The selected object, or null. Responses for an earlier selection are dropped.
let paneTarget = null;

function openPane(resource, selection) {
  paneTarget = { resource, selection, isStale: false, isLoading: false, isDrawn: false };
  byId("object-title").replaceChildren(wrapping(selection.object));
  showPaneNote("Loading…");
  clearHistory(false);
  reloadPane();
}

function closePane() {
  paneTarget = null;
  byId("object-title").replaceChildren("Object");
  showPaneNote("Choose an object to see it here.");
  clearHistory(true);
}

// One request runs at a time, however often the object changes.
async function reloadPane() {
  const target = paneTarget;
  if (!target) return;

  reloadHistory(() => paneTarget);
  target.isStale = true;
  if (target.isLoading) return;

  target.isLoading = true;
  while (target.isStale && target === paneTarget) {
    target.isStale = false;
    await loadPane(target);
  }
  target.isLoading = false;
}

async function loadPane(target) {
  try {
    const object = await loadObject(target.resource, target.selection.object);
    if (target !== paneTarget) return;

    if (object) {
      showObject(object, target.selection);
      // An update of the same object keeps the reader's place. An empty pane is hidden, and can't be scrolled.
      if (!target.isDrawn) {
        byId("object").scrollTo(0, 0);
      }
      target.isDrawn = true;
    } else {
      showPaneNote("The object does not exist, or was deleted.");
    }
  } catch (error) {
    if (target === paneTarget) {
      showPaneNote(error.message);
    }
  }
}

function showPaneNote(text) {
  byId("object-note").textContent = text;
  byId("object-facts").replaceChildren();
  byId("object").replaceChildren();
}

function showObject(object, selection) {
  const { managedFields = [], ...metadata } = object.metadata;
  const managers = [...new Set(managedFields.map((entry) => entry.manager ?? ""))];
  const lines = yamlLines({ ...object, metadata }, FieldManagers.of(managedFields), YAML_LINES_MAX + 1);

  const isCut = lines.length > YAML_LINES_MAX;
  showPaneNote(isCut ? `Only the first ${YAML_LINES_MAX} lines are shown.` : "");
  byId("object-title").replaceChildren(`${object.kind} `, wrapping(selection.object));

  const owners = (metadata.ownerReferences ?? []).map((owner) => ownerLink(owner, metadata, selection));
  const labels = managedFields.map((entry) => managerLabel(entry, managers));
  addFact("object-facts", "Owners", owners);
  addFact("object-facts", "Field managers", labels);

  const shown = lines.slice(0, YAML_LINES_MAX);
  const rows = shown.map((line, index) => yamlRow(line, shown[index - 1], managers));
  byId("object").replaceChildren(...rows);
}

function ownerLink(owner, dependent, selection) {
  const text = `${owner.kind} ${owner.name}`;
  const resource = findResourceOfKind(owner);
  if (!resource) return wrapping(text);

  const namespace = resource.namespaced ? dependent.namespace : "";
  const object = objectKey({ namespace, name: owner.name });
  return selectionLink({ ...selection, resource: resource.name, name: "", object }, text);
}

function managerLabel({ manager = "", operation, subresource }, managers) {
  const action = subresource ? `${operation} of ${subresource}` : operation;
  const label = element("span", { className: "manager" }, `${manager} (${action})`);
  label.dataset.color = managers.indexOf(manager) % MANAGER_COLORS;
  return label;
}

// A bar marks each managed line. The names stand at the first of several lines with the same managers.
function yamlRow(line, previous, managers) {
  const key = element("span", { className: "key" }, line.key);
  const text = element("code", {}, line.indent, key, line.value);
  text.style.setProperty("--indent", `${line.indent.length + 2}ch`);
  if (line.managers.length === 0) return element("div", {}, text);

  const names = line.managers.join(", ");
  const isRepeated = names === previous?.managers.join(", ");
  const label = element("span", { className: "manager", title: names }, isRepeated ? "" : names);
  label.dataset.color = managers.indexOf(line.managers[0]) % MANAGER_COLORS;
  return element("div", {}, text, label);
}

byId("history").addEventListener("toggle", () => reloadHistory(() => paneTarget));
