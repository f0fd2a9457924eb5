// Builds elements. Text from the server only ever becomes text nodes, and is made printable.

/**
 * The type of the element is only in the HTML.
 * @type {(id: string) => any}
 */
function byId(id) {
  return document.getElementById(id);
}

function element(tag, properties, ...children) {
  const created = document.createElement(tag);
  Object.assign(created, properties);

  for (const child of children) {
    created.append(typeof child === "string" ? printable(child) : (child ?? ""));
  }
  return created;
}

function tableRow(contents, cellTag = "td") {
  const cells = contents.map((content) => element(cellTag, {}, content));
  return element("tr", {}, ...cells);
}

// Escapes the characters that are invisible or change the direction of text, so that no name looks like another.
function printable(text) {
  const escape = (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return text.replace(/[\x7f-\x9f\u2028\u2029\p{Bidi_Control}]/gu, escape);
}

// A name or path that wraps after its separators, so that it never has to be cut off.
function wrapping(text) {
  const span = element("span", { className: "wrapping" });
  for (const part of printable(text).split(/(?<=[/.:&?])/)) {
    span.append(part, element("wbr"));
  }
  return span;
}

// On a narrow screen the details are below their list, where a reader would miss them.
function revealPane(id) {
  const pane = byId(id);
  const isStacked = getComputedStyle(pane.parentElement).display === "block";
  if (isStacked) {
    pane.scrollIntoView();
  }
}

// Adds a term to a description list, unless it has no values.
function addFact(listId, term, values) {
  if (values.length === 0) return;
  byId(listId).append(element("dt", {}, term), element("dd", {}, ...values));
}

// The focus stays on the link that has it.
function replaceRows(bodyId, rows) {
  const body = byId(bodyId);
  const focused = body.querySelector("a:focus");
  body.replaceChildren(...rows);

  if (focused) {
    const successor = [...body.querySelectorAll("a")].find((link) => link.href === focused.href);
    successor?.focus({ preventScroll: true });
  }
}
