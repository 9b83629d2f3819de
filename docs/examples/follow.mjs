// Follows one session over a WebSocket. Usage: node follow.mjs SESSION
import { setTimeout as sleep } from "node:timers/promises";

const url = new URL(`${process.env.SLUICE_URL ?? "http://127.0.0.1:8787"}/socket`.replace(/^http/, "ws"));
if (process.env.AEP_TOKEN) url.searchParams.set("access_token", process.env.AEP_TOKEN);

const session = process.argv[2];
let last = { session, epoch: 0, seq: -1 }; // -1 asks for everything held

/** @param {MessageEvent<string>} message */
function receive({ data }) {
	const { type, epoch = 0, seq } = JSON.parse(data);
	if (type === "error") throw new Error(`refused: ${data}`);
	if (type === "replay-exhausted" || type === "shed") console.error(`possible gap: ${data}`);
	if (seq === undefined) return;
	if (epoch < last.epoch || (epoch === last.epoch && seq <= last.seq)) return; // a repeat
	console.log(seq, type);
	last = { session, epoch, seq };
}

for (;;) {
	const socket = new WebSocket(url);
	socket.onopen = () => {
		socket.send(JSON.stringify({ type: "hello", versions: ["0.1"], role: "consumer" }));
		socket.send(JSON.stringify({ type: "subscribe", id: "main", filter: { session }, from: [last] }));
	};
	socket.onmessage = receive;
	await new Promise((resolve) => (socket.onclose = socket.onerror = resolve));
	console.error("disconnected");
	await sleep(500 + 1000 * Math.random());
}
