// Prints an object as lines of YAML. Each line has its `indent`, `key`, `value` and the names of its `managers`.

// Other strings are quoted, so that no parser of YAML 1.1 or 1.2 reads them as another type.
const PLAIN_STRING = /^[A-Za-z_/][\w./@=+-]*(?:[ :][\w./@=+-]+)*$/;
const PLAIN_WITH_DIGIT = /^(?:\d+(?:m|[KMGTPE]i)|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12})$/;
const RESERVED_WORD = /^(?:y|n|yes|no|on|off|true|false|null)$/i;
// A block can't show control characters, leading space, or empty lines at its end.
const UNFIT_FOR_BLOCK = /^\s|\n\n$|[^\P{Cc}\n\t]|[\u2028\u2029\p{Bidi_Control}]/u;

// Stops after `limit` lines.
function yamlLines(object, managers, limit) {
  const lines = [];
  for (const line of mapLines(object, managers, "", "")) {
    if (lines.length === limit) break;
    lines.push(line);
  }
  return lines;
}

// The first line has an indent of its own, which has the dash if the map is an item of a list.
function* mapLines(map, managers, firstIndent, indent) {
  let lineIndent = firstIndent;
  for (const [name, value] of Object.entries(map)) {
    const member = managers.member(name);
    const head = { indent: lineIndent, key: `${yamlScalar(name)}: `, value: "", managers: member.names };
    lineIndent = indent;

    if (!hasChildren(value)) {
      yield* scalarLines(value, head, `${indent}  `);
    } else if (Array.isArray(value)) {
      yield head;
      yield* listLines(value, member, indent, indent);
    } else {
      yield head;
      yield* mapLines(value, member, `${indent}  `, `${indent}  `);
    }
  }
}

function* listLines(list, managers, firstIndent, indent) {
  for (const [index, value] of list.entries()) {
    const item = managers.item(value, index);
    const dash = `${index === 0 ? firstIndent : indent}- `;

    if (!hasChildren(value)) {
      yield* scalarLines(value, { indent: dash, key: "", managers: item.names }, `${indent}  `);
    } else if (Array.isArray(value)) {
      yield* listLines(value, item, dash, `${indent}  `);
    } else {
      yield* mapLines(value, item, dash, `${indent}  `);
    }
  }
}

function* scalarLines(value, head, blockIndent) {
  const isBlock = typeof value === "string" && value.includes("\n") && !UNFIT_FOR_BLOCK.test(value);
  if (!isBlock) {
    yield { ...head, value: yamlScalar(value) };
    return;
  }

  yield { ...head, value: value.endsWith("\n") ? "|" : "|-" };
  for (const line of value.replace(/\n$/, "").split("\n")) {
    yield { indent: blockIndent, key: "", value: line, managers: head.managers };
  }
}

function hasChildren(value) {
  return typeof value === "object" && value !== null && !isEmpty(value);
}

function yamlScalar(value) {
  if (typeof value === "bigint") return String(value);
  if (typeof value !== "string" || RESERVED_WORD.test(value)) return JSON.stringify(value);

  const isPlain = PLAIN_STRING.test(value) || PLAIN_WITH_DIGIT.test(value);
  return isPlain ? value : printable(JSON.stringify(value));
}
