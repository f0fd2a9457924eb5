// Texts for names, times and sizes.

const SIZE_UNITS = [
  { suffix: "GiB", bytes: 2 ** 30 },
  { suffix: "MiB", bytes: 2 ** 20 },
  { suffix: "KiB", bytes: 2 ** 10 },
];

function objectKey({ namespace, name }) {
  return namespace ? `${namespace}/${name}` : name;
}

// All times are in UTC, so that one view finds what another one shows.
function formatTime(millis) {
  return new Date(millis).toISOString().replace("T", " ").replace("Z", " UTC");
}

// Has the day only if that is not today.
function formatClock(date) {
  const [day, clock] = date.toISOString().split(/[T.]/);
  return new Date().toISOString().startsWith(day) ? clock : `${day} ${clock}`;
}

function formatCount(count) {
  return count.toLocaleString("en");
}

// Empty for a step that only reports a fact, and so has no time.
function formatMicros(micros) {
  if (micros === undefined) return "";
  if (micros < 1000) return `${micros} µs`;
  return `${(micros / 1000).toFixed(1)} ms`;
}

function formatSize(bytes) {
  const unit = SIZE_UNITS.find((candidate) => bytes >= candidate.bytes);
  if (!unit) return `${bytes.toFixed(0)} B`;
  return `${(bytes / unit.bytes).toFixed(1)} ${unit.suffix}`;
}
