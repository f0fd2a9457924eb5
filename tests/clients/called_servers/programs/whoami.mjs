// Token webhook and kubelet that respond with the credentials of the request. A request for /PORT is redirected to
// that port.

import { readFileSync } from "node:fs";
import https from "node:https";
import { text } from "node:stream/consumers";

async function respond(request, response) {
  const body = await text(request);
  const port = request.url.match(/^\/(\d+)/)?.[1];
  if (port) return response.writeHead(307, { location: `https://127.0.0.1:${port}/` }).end();

  const certificate = request.socket.getPeerCertificate().subject?.CN;
  const credentials = [certificate, request.headers.authorization, request.headers["impersonate-user"]];
  const username = credentials.map((credential) => credential ?? "none").join(", ");
  if (request.method === "GET") return response.end(username);
  response.end(JSON.stringify({ ...JSON.parse(body), status: { authenticated: true, user: { username } } }));
}

const tls = { cert: readFileSync("webhook.crt"), key: readFileSync("webhook.key") };
const server = https.createServer({ ...tls, requestCert: true, rejectUnauthorized: false }, respond);
server.keepAliveTimeout = 0;
server.listen(0, "127.0.0.1", () => console.log(server.address().port));
