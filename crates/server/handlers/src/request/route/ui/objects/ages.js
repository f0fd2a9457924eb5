// Advances the ages in the table, which the server only prints when it sends a row.

// Built-in resources print ages in columns of the type string; custom resources use the type date.
const AGE_COLUMNS = ["Age", "Last Seen", "Last Schedule"];
const UNIT_SECONDS = { s: 1, m: 60, h: 3600, d: 86400, y: 365 * 86400 };
// The units of an age below each limit. Upstream: duration.HumanDuration
const AGE_FORMATS = [
  { below: 2 * UNIT_SECONDS.m, units: ["s"] },
  { below: 10 * UNIT_SECONDS.m, units: ["m", "s"] },
  { below: 3 * UNIT_SECONDS.h, units: ["m"] },
  { below: 8 * UNIT_SECONDS.h, units: ["h", "m"] },
  { below: 2 * UNIT_SECONDS.d, units: ["h"] },
  { below: 8 * UNIT_SECONDS.d, units: ["d", "h"] },
  { below: 2 * UNIT_SECONDS.y, units: ["d"] },
  { below: 8 * UNIT_SECONDS.y, units: ["y", "d"] },
  { below: Infinity, units: ["y"] },
];

// The parts of a cell's text, with an element in place of its age. Null if it has none.
function withAdvancingAge(column, text, received) {
  // As in "2 (5m ago)".
  if (column.name === "Restarts") {
    const match = /^(\d+ \()((?:\d+[smhdy])+)( ago\))$/.exec(text);
    if (!match) return null;

    const [, before, age, after] = match;
    return [before, advancingAge(age, received), after];
  }

  const isAgeColumn = column.type === "date" || AGE_COLUMNS.includes(column.name);
  return isAgeColumn && /^(\d+[smhdy])+$/.test(text) ? [advancingAge(text, received)] : null;
}

// It counts on from the server's text, so the browser's clock need not agree with the server's.
function advancingAge(text, received) {
  const age = element("span", {}, text);
  age.dataset.since = received - 1000 * parseAge(text);
  return age;
}

function advanceAges() {
  for (const age of document.querySelectorAll("[data-since]")) {
    const seconds = (Date.now() - Number(age.getAttribute("data-since"))) / 1000;
    const text = formatAge(Math.max(0, seconds));
    if (age.textContent !== text) {
      age.textContent = text;
    }
  }
}

function parseAge(text) {
  let seconds = 0;
  for (const [, count, unit] of text.matchAll(/(\d+)([smhdy])/g)) {
    seconds += Number(count) * UNIT_SECONDS[unit];
  }
  return seconds;
}

function formatAge(seconds) {
  const format = AGE_FORMATS.find(({ below }) => seconds < below);

  let text = "";
  let remaining = seconds;
  for (const unit of format.units) {
    const count = Math.floor(remaining / UNIT_SECONDS[unit]);
    remaining %= UNIT_SECONDS[unit];
    if (count > 0) {
      text += `${count}${unit}`;
    }
  }
  return text || "0s";
}

setInterval(advanceAges, 1000);
