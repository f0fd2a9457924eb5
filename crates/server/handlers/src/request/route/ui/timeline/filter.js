// The filters of the timeline. They are in the address: #timeline?namespace=shop&user=jane&minutes=60

// A time as a row shows it. Groups: the day, the minute, the second and its fraction.
const UNTIL_PATTERN = /^(?:before )?(\d{4}-\d\d-\d\d)[ T](\d\d:\d\d)(:\d\d(\.\d{3})?)? ?(?:UTC|Z|\+00:00)?$/;

// The address that the fields were last written to, or filled from.
let addressOfFields = "";

/** @type {() => TimelineFilter} Fills the fields if the address has come from elsewhere. Otherwise, somebody may be typing. */
function readTimelineFilter() {
  const { namespace, user, minutes, until, controllers } = byId("timeline-filters").elements;
  if (location.hash !== addressOfFields) {
    addressOfFields = location.hash;
    const parameters = parametersInAddress();
    for (const field of [namespace, user, minutes, until]) {
      field.value = parameters.get(field.name) ?? "";
    }
    minutes.value ||= "60";
    controllers.checked = parameters.has("controllers");
  }

  const end = parseUntil(until.value.trim());
  const since = Math.min(end, Date.now()) - minutes.value * 60_000;
  return { namespace: namespace.value.trim(), user: user.value.trim(), since, until: end, showsControllers: controllers.checked };
}

/** @type {(text: string) => number} The end of the minute, second or millisecond that a text names. */
function parseUntil(text) {
  if (!text) return Infinity;

  const [, day, minute, second = "", fraction] = UNTIL_PATTERN.exec(text) ?? [];
  const start = Date.parse(`${day}T${minute}${second}Z`);
  // `Date.parse` takes February 30 for a day of March.
  if (!day || Number.isNaN(start) || !formatTime(start).startsWith(day)) {
    throw new Error(`"Until" needs a time in UTC, such as ${formatTime(Date.now()).slice(0, 16)}.`);
  }

  if (fraction) return start + 1;
  return start + (second ? 1000 : 60_000);
}

/** @type {() => void} */
function writeTimelineFilter() {
  const parameters = new URLSearchParams();
  for (const [name, value] of new FormData(byId("timeline-filters"))) {
    if (value) {
      parameters.set(name, String(value));
    }
  }
  location.hash = `timeline?${parameters}`;
  addressOfFields = location.hash;
}

byId("timeline-filters").addEventListener("change", writeTimelineFilter);
