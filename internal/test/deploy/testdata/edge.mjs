// Publishes the event on standard input over a WebSocket, and prints it as that
// socket and then a stream return it. It uses only what Node has built in.
import { readFileSync } from "node:fs";

const [addr, token] = process.argv.slice(2);
const socket = new WebSocket(`wss://${addr}/socket?access_token=${token}`);
socket.onopen = () => {
	socket.send(JSON.stringify({ type: "hello", versions: ["0.1"], role: "both", identity: { agent: "node" } }));
	socket.send(JSON.stringify({ type: "subscribe", id: "s" }));
	socket.send(readFileSync(0, "utf8"));
};
socket.onmessage = (/** @type {{data: string}} */ { data }) => {
	if (JSON.parse(data).type !== "progress.status") return;
	console.log("socket", data);
	socket.close(1000);
};
console.log("closed", await new Promise((resolve) => (socket.onclose = ({ wasClean }) => resolve(wasClean))));

const replay = await fetch(`https://${addr}/stream?from=all&live=0`, { headers: { authorization: `Bearer ${token}` } });
console.log("stream", /^data: (.*)$/m.exec(await replay.text())?.[1]);
