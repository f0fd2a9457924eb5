// Forward proxy, with TLS if it has an argument. It needs the password "p@ss", and takes every host for this machine.

import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import net from "node:net";
import { pipeline } from "node:stream";

const tls = { cert: readFileSync("webhook.crt"), key: readFileSync("webhook.key") };
const server = process.argv[2] ? https.createServer(tls) : http.createServer();

server.on("connect", (request, client) => {
  if (request.headers["proxy-authorization"] !== `Basic ${btoa("user:p@ss")}`) {
    return client.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
  }
  const target = net.connect(request.url.split(":")[1], "127.0.0.1");
  client.write("HTTP/1.1 200 OK\r\n\r\n");
  pipeline(client, target, client, () => {});
});
server.listen(0, "127.0.0.1", () => console.log(server.address().port));
