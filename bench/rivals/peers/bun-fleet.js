// The fleet on Bun's built-in publish and subscribe. A consumer names its topic
// in the query. An agent names none, and each of its events goes to the topics of
// its session and its team, to "all", and to "questions" if it is one.
//
// With BENCH_DELAY_MS, routine events wait in a batch per topic. A batch goes out
// as one message, an event a line, when its time is over, when it is full, or
// with an urgent event. A consumer has one topic, so its events stay in order.
//
// With BENCH_FLEETS, nobody sees beyond their team: "all" is the team's topic, and
// each team has its own topic for questions. With BENCH_COMPRESS, long batches are
// compressed for the consumers that offer it.
//
// With BENCH_SESSIONS_ONLY, every consumer follows a session, so no other topic
// is published.

/** @typedef {import("bun").ServerWebSocket<{topic: string | null}>} Socket */
/** @typedef {{type: string, session: string, team: string, severity?: string, t?: number}} AgentEvent */
/** @typedef {{topic: string, events: string[], length: number, timer?: ReturnType<typeof setTimeout>}} Batch */

const { BENCH_CERT: cert, BENCH_KEY: key } = process.env;
const delay = Number(process.env.BENCH_DELAY_MS ?? 0);
const fleets = Boolean(process.env.BENCH_FLEETS);
const compress = Boolean(process.env.BENCH_COMPRESS);
const sessionsOnly = Boolean(process.env.BENCH_SESSIONS_ONLY);
const fullLength = 64 * 1024;
// A single event shrinks too little to pay for its compression.
const compressedLength = 1024;

/** @type {Map<string, Batch>} */
const batches = new Map();

/** @param {Batch} batch */
function flush(batch) {
  clearTimeout(batch.timer);
  server.publish(batch.topic, batch.events.join("\n"), compress && batch.length >= compressedLength);
  batch.events.length = batch.length = 0;
}

/**
 * @param {string} topic
 * @param {string} text
 * @param {boolean} urgent
 */
function collect(topic, text, urgent) {
  let batch = batches.get(topic);
  if (!batch) batches.set(topic, (batch = { topic, events: [], length: 0 }));
  batch.events.push(text);
  batch.length += text.length;
  if (urgent || batch.length >= fullLength) {
    flush(batch);
  } else if (batch.events.length === 1) {
    // Up to a tenth early, so that busy topics do not fall due together.
    batch.timer = setTimeout(flush, delay * (1 - Math.random() / 10), batch);
  }
}

/** @type {typeof collect} */
const send = delay > 0 ? collect : (topic, text) => void server.publish(topic, text);

const server = Bun.serve({
  hostname: "127.0.0.1",
  port: Number(process.env.BENCH_PORT),
  tls: cert && key ? { cert: Bun.file(cert), key: Bun.file(key) } : undefined,
  development: false,
  /** @param {Request} request */
  fetch(request) {
    if (!server.upgrade(request, { data: { topic: new URL(request.url).searchParams.get("topic") } })) {
      return new Response("expected a WebSocket upgrade\n", { status: 426 });
    }
  },
  websocket: {
    data: /** @type {Socket["data"]} */ ({}), // only declares the type
    perMessageDeflate: compress && { compress: "shared", decompress: "shared" },
    /** @param {Socket} socket */
    open(socket) {
      if (socket.data.topic) socket.subscribe(socket.data.topic);
    },
    /**
     * @param {Socket} socket
     * @param {string | Buffer} message
     */
    message(socket, message) {
      const text = message.toString();
      /** @type {AgentEvent} */
      const event = JSON.parse(text);
      if (event.type === "ping") {
        socket.send(`{"type":"pong","t":${event.t}}`);
        return;
      }
      const question = event.type === "attention.requested";
      const urgent = question || event.severity === "error" || event.severity === "critical";
      if (sessionsOnly) {
        send(event.session, text, urgent);
        return;
      }
      if (question) send(fleets ? `questions.${event.team}` : "questions", text, urgent);
      send(event.session, text, urgent);
      send(event.team, text, urgent);
      if (!fleets) send("all", text, urgent);
    },
  },
});
