// The rankings of resources, namespaces and objects in the view Top.

function showTopStorage(report) {
  showRanking("top-resources", { items: report.resources, hidden: 0 }, resourceUsageCells);
  showRanking("top-namespaces", report.namespaces, namespaceUsageCells);
  showRanking("top-largest", report.largest, objectUsageCells);
  showRanking("top-written", report.written, objectUsageCells);
}

function showRanking(id, { items, hidden }, cellsOf) {
  const rows = items.map((item) => tableRow(cellsOf(item)));
  if (hidden) {
    const note = element("td", { colSpan: 4, className: "quiet" }, `${hidden} more that you may neither get nor list`);
    rows.push(element("tr", {}, note));
  }
  replaceRows(id, rows);
}

function resourceUsageCells({ resource, objects, bytes, writes }) {
  const size = bytes === null ? "" : formatSize(bytes);
  return [resourceLink(resource), objects ?? "not cached", size, writes];
}

function namespaceUsageCells({ namespace, objects, bytes, largestResource, largestResourceBytes }) {
  const largestText = `${largestResource} (${formatSize(largestResourceBytes)})`;
  const largest = selectionLink({ resource: largestResource, namespace }, largestText);
  return [wrapping(namespace), objects, formatSize(bytes), largest];
}

function objectUsageCells(usage) {
  return [formatSize(usage.bytes), usage.writes, objectLink(usage.resource, usage), wrapping(usage.resource)];
}
