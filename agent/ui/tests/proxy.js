import { once } from "node:events";
import { createServer, request } from "node:http";
import { connect } from "node:net";

/** A reverse proxy on loopback that serves `target` below `prefix`. `cut(true)` drops and refuses WebSockets. */
export async function startProxy(target, prefix) {
  const { hostname, port } = new URL(target);
  const sockets = new Set();
  let refusing = false;
  const server = createServer((incoming, outgoing) => {
    if (!incoming.url.startsWith(`${prefix}/`)) return outgoing.writeHead(404).end();
    const { method, headers } = incoming;
    const passed = request({ hostname, port, method, headers, path: incoming.url.slice(prefix.length) }, (answer) =>
      answer.pipe(outgoing.writeHead(answer.statusCode, answer.headers)),
    );
    incoming.pipe(passed).on("error", () => outgoing.destroy());
  });
  server.on("upgrade", (incoming, socket) => {
    if (refusing) return socket.destroy();
    const upstream = connect(port, hostname);
    const headers = Object.entries(incoming.headers).map(([name, value]) => `${name}: ${value}\r\n`);
    upstream.write(`GET ${incoming.url.slice(prefix.length)} HTTP/1.1\r\n${headers.join("")}\r\n`);
    socket.pipe(upstream).pipe(socket);
    sockets.add(socket);
    const end = () => [socket, upstream].forEach((one) => (sockets.delete(one), one.destroy()));
    for (const one of [socket, upstream]) one.on("error", end).on("close", end);
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return {
    url: `http://127.0.0.1:${server.address().port}${prefix}`,
    openSockets: () => sockets.size,
    cut(state) {
      refusing = state;
      if (state) for (const socket of sockets) socket.destroy();
    },
  };
}
