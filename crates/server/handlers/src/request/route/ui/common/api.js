// Requests to the API server, with the rights of the page's user. The page only reads.

const POLL_MS = 1000;
const ACCEPT_TABLE = "application/json;as=Table;v=v1;g=meta.k8s.io";
const NAMESPACE_NAME = /^[a-z0-9-]+$/;

class StatusError extends Error {
  constructor(code, message) {
    super(message ?? `status ${code}`);
    this.code = code;
  }
}

function sleep(milliseconds) {
  return new Promise((resolve) => setTimeout(resolve, milliseconds));
}

/** @type {(path: string, options?: {accept?: string, signal?: AbortSignal}) => Promise<Response>} */
async function get(path, { accept = "application/json", signal } = {}) {
  const headers = { accept };
  const token = sessionStorage.getItem("token");
  if (token) {
    headers.authorization = `Bearer ${token}`;
  }

  const response = await fetch(path, { headers, signal });
  if (response.ok) return response;

  // The error of a proxy is no Status.
  const status = await response.json().catch(() => ({}));
  throw new StatusError(response.status, status.message);
}

async function getJson(path, options) {
  const response = await get(path, options);
  return parseJson(await response.text());
}

// A reviver makes parsing many times slower, and few responses need it.
function parseJson(text) {
  return JSON.parse(text, /[:,[]\s*-?\d{16}/.test(text) ? keepLargeInteger : undefined);
}

// A number of JavaScript would round an int64.
function keepLargeInteger(_key, value, context) {
  const isRounded = typeof value === "number" && !Number.isSafeInteger(value) && /^-?\d+$/.test(context?.source);
  return isRounded ? BigInt(context.source) : value;
}

async function* watchEvents(path, options) {
  const response = await get(path, options);
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();

  let incomplete = "";
  for (;;) {
    const chunk = await reader.read();
    if (chunk.done) return;

    const lines = (incomplete + chunk.value).split("\n");
    incomplete = lines.pop();
    for (const line of lines.filter(Boolean)) {
      yield parseJson(line);
    }
  }
}

// Without a namespace, the path covers all namespaces.
function collectionPath(resource, namespace) {
  if (!resource.namespaced || !namespace) return `${resource.base}/${resource.plural}`;

  // Escapes would not do: the server decodes a path before it splits it, so a link could reach a proxy.
  if (!NAMESPACE_NAME.test(namespace)) {
    throw new Error("The name of a namespace has only lower case letters, digits and dashes.");
  }
  return `${resource.base}/namespaces/${namespace}/${resource.plural}`;
}
