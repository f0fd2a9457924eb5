// The stored resources of /ui/state, with the kinds and short names that discovery has for them.

const ACCEPT_DISCOVERY = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
// Discovery can lag behind a new CRD, so it is read again while a resource is missing in it.
const DISCOVERY_RETRY_MS = 5000;

let resources = [];
const discovered = new Map();
let discoveryTime = -Infinity;

function groupResource(group, plural) {
  return group ? `${plural}.${group}` : plural;
}

function findResource(name) {
  return resources.find((resource) => resource.name === name);
}

function findResourceOfKind({ apiVersion, kind }) {
  const group = apiVersion.includes("/") ? apiVersion.split("/")[0] : "";
  return resources.find((resource) => resource.group === group && resource.kind === kind);
}

async function updateResources(stored) {
  const isIncomplete = stored.some(({ name }) => !discovered.has(name));
  if (isIncomplete && performance.now() - discoveryTime > DISCOVERY_RETRY_MS) {
    discoveryTime = performance.now();
    // Without discovery the page works too, but has no short names and no links to owners.
    await Promise.allSettled([discover("/api"), discover("/apis")]);
  }

  resources = stored.map((resource) => {
    const group = resource.name.slice(resource.plural.length + 1);
    const entry = discovered.get(resource.name);
    return { ...resource, group, kind: entry?.responseKind?.kind ?? "", shortNames: entry?.shortNames ?? [] };
  });
}

async function discover(path) {
  const groups = await getJson(path, { accept: ACCEPT_DISCOVERY });

  for (const group of groups.items) {
    const entries = group.versions.flatMap((version) => version.resources ?? []);
    for (const entry of entries) {
      discovered.set(groupResource(group.metadata.name, entry.resource), entry);
    }
  }
}
