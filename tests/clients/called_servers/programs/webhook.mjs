// Admission webhook on Node.js, for HTTP/1.1 or only for HTTP/2 as its argument says. It denies every object, in
// the way that the object's name says.

import { readFileSync } from "node:fs";
import http2 from "node:http2";
import https from "node:https";
import { json } from "node:stream/consumers";

const seen = new Set();

async function deny(request, response) {
  const review = await json(request);
  const { name, uid } = review.request;
  const isFirst = !seen.has(uid);
  seen.add(uid);

  if (name === "refused" && isFirst) {
    request.stream.on("error", () => {});
    return request.stream.close(http2.constants.NGHTTP2_REFUSED_STREAM);
  }
  if (name === "unprocessed" && isFirst) {
    return request.stream.session.goaway(http2.constants.NGHTTP2_NO_ERROR, request.stream.id - 2);
  }
  if (name === "goaway") request.stream.session.close();
  if (name === "hints") response.writeEarlyHints({ link: "</a>; rel=preload" });
  if (name === "trailer") response.addTrailers({ checksum: "none" });

  // Without a length, HTTP/1.1 sends chunks.
  response.write(JSON.stringify({ ...review, response: { uid, allowed: false, status: { message: request.url } } }));
  response.end();
}

const tls = { cert: readFileSync("webhook.crt"), key: readFileSync("webhook.key") };
const server = process.argv[2] === "h2" ? http2.createSecureServer(tls, deny) : https.createServer(tls, deny);
server.listen(0, "127.0.0.1", () => console.log(server.address().port));
