// Follows one session over a WebSocket. Usage: node follow.mjs SESSION
import { setTimeout as sleep } from "node:timers/promises";

const url = new URL(`${process.env.SLUICE_URL ?? "http://127.0.0.1:8787"}/socket`.replace(/^http/, "ws"));
if (process.env.AEP_TOKEN) url.searchParams.set("access_token", process.env.AEP_TOKEN);

const session = process.argv[2];
let cursor = "start"; // everything held; "now" asks for new events only
const seen = new Set(); // events after the last cursor come again, and adapters resend

/** @param {MessageEvent<string>} received */
function receive({ data }) {
	const message = JSON.parse(data);
	if (message.type === "error") throw new Error(`refused: ${data}`);
	if (message.type === "gap") console.error(`possible gap: ${message.reason}`);
	if (message.type === "gap" || message.type === "cursor") cursor = message.cursor;
	const key = JSON.stringify([message.source, message.id]);
	if (!message.type.includes(".") || seen.has(key)) return;
	if (seen.add(key).size > 10000) seen.delete(seen.values().next().value);
	console.log(message.seq, message.type);
}

for (;;) {
	const socket = new WebSocket(url);
	socket.onopen = () => {
		socket.send(JSON.stringify({ type: "hello", versions: ["0.1"], role: "consumer" }));
		socket.send(JSON.stringify({ type: "subscribe", id: "main", filter: { session }, cursor }));
	};
	socket.onmessage = receive;
	await new Promise((resolve) => (socket.onclose = socket.onerror = resolve));
	console.error("disconnected");
	await sleep(500 + 1000 * Math.random());
}
