// Fan-out with Bun's built-in publish and subscribe: every message sent to /pub
// goes to all consumers of /ws.

/** @typedef {import("bun").ServerWebSocket<{consumer: boolean}>} Socket */

const { BENCH_CERT: cert, BENCH_KEY: key } = process.env;

const server = Bun.serve({
  hostname: "127.0.0.1",
  port: Number(process.env.BENCH_PORT),
  tls: cert && key ? { cert: Bun.file(cert), key: Bun.file(key) } : undefined,
  development: false,
  /** @param {Request} request */
  fetch(request) {
    if (!server.upgrade(request, { data: { consumer: request.url.endsWith("/ws") } })) {
      return new Response("expected a WebSocket upgrade\n", { status: 426 });
    }
  },
  websocket: {
    data: /** @type {Socket["data"]} */ ({}), // only declares the type
    perMessageDeflate: false,
    /** @param {Socket} socket */
    open(socket) {
      if (socket.data.consumer) socket.subscribe("all");
    },
    /**
     * @param {Socket} socket
     * @param {string | Buffer} event
     */
    message(socket, event) {
      socket.publish("all", event);
    },
  },
});
