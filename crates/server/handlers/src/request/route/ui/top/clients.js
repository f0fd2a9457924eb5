// The table of clients in the view Top: their accounts, added up by the chosen fields.

const ACCOUNT_FIELDS = { user: "User", verb: "Verb", resource: "Resource", agent: "User agent" };
const ACCOUNT_COLUMNS = [
  { name: "cpuNanoseconds", title: "CPU cores", format: (sum, seconds) => (sum / 1e9 / seconds).toFixed(3) },
  { name: "requests", title: "Requests/s", format: (sum, seconds) => (sum / seconds).toFixed(2) },
  { name: "bytes", title: "Sent/s", format: (sum, seconds) => formatSize(sum / seconds) },
  { name: "events", title: "Events/s", format: (sum, seconds) => (sum / seconds).toFixed(2) },
  { name: "watches", title: "Watches", format: (sum) => sum },
  { name: "rejected", title: "Rejected", format: (sum) => sum },
  { name: "denied", title: "Denied", format: (sum) => sum },
];

let clientsReport = { accounts: [] };
let clientsSortColumn = "cpuNanoseconds";

function topChoice() {
  return new FormData(byId("top-choice"));
}

function showTopClients() {
  const fields = topChoice().getAll("by");
  showClientsHead(fields);

  const groups = groupAccounts(clientsReport.accounts, fields);
  byId("top-accounts").replaceChildren(...groups.map(accountRow));
}

function accountRow(group) {
  const numbers = ACCOUNT_COLUMNS.map(({ name, format }) => format(group[name], clientsReport.seconds));
  const row = tableRow([...numbers, ...group.names.map(wrapping)]);

  // On a phone, each number has its title beside it.
  for (const [index, { title }] of ACCOUNT_COLUMNS.entries()) {
    row.cells[index].dataset.title = title;
  }
  return row;
}

// The buttons stay, and keep the focus.
function showClientsHead(fields) {
  const head = byId("top-head");
  for (const [index, { name }] of ACCOUNT_COLUMNS.entries()) {
    head.children[index].ariaSort = name === clientsSortColumn ? "descending" : null;
  }

  while (head.children.length > ACCOUNT_COLUMNS.length) {
    head.lastChild.remove();
  }
  head.append(...fields.map((field) => element("th", {}, ACCOUNT_FIELDS[field])));
}

// The heaviest group comes first.
function groupAccounts(accounts, fields) {
  const groups = new Map();
  for (const account of accounts) {
    const names = fields.map((field) => account[field]);
    const key = JSON.stringify(names);
    const group = groups.get(key) ?? { names };
    groups.set(key, group);

    for (const { name } of ACCOUNT_COLUMNS) {
      group[name] = (group[name] ?? 0) + account[name];
    }
  }

  const heavierFirst = (a, b) => b[clientsSortColumn] - a[clientsSortColumn] || b.cpuNanoseconds - a.cpuNanoseconds;
  return [...groups.values()].sort(heavierFirst);
}

for (const { name, title } of ACCOUNT_COLUMNS) {
  const button = element("button", {}, title);
  button.addEventListener("click", () => {
    clientsSortColumn = name;
    showTopClients();
  });
  byId("top-head").append(element("th", {}, button));
}
