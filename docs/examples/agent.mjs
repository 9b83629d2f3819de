// Asks for permission and waits for a command. Usage: node agent.mjs SESSION
import { setTimeout as sleep } from "node:timers/promises";

const url = new URL(`${process.env.SLUICE_URL ?? "http://127.0.0.1:8787"}/socket`.replace(/^http/, "ws"));
if (process.env.AEP_TOKEN) url.searchParams.set("access_token", process.env.AEP_TOKEN);

const hello = {
	type: "hello", versions: ["0.1"], role: "emitter", identity: { agent: "deployer" },
	capabilities: { control: { accepts: ["control.attention.respond", "control.cancel"] } },
};
const sender = { source: "urn:example:deployer", agent: "deployer", session: process.argv[2], epoch: Date.now() };
/** @type {{text: string, key: string}[]} Recent events. An acknowledgement has its command's key. */
const recent = [];
/** @type {WebSocket | undefined} */
let socket;
let seq = 0;
let waiting = true;

/**
 * Publishes an event, now or after connecting, and returns its id.
 * @param {string} type
 * @param {object} [fields]
 */
function emit(type, fields, key = "") {
	const id = crypto.randomUUID();
	const text = JSON.stringify({ aep: "0.1", id, type, time: new Date(), ...sender, seq: seq++, ...fields });
	if (recent.push({ text, key }) > 1000) recent.shift();
	if (socket?.readyState === WebSocket.OPEN) socket.send(text);
	return id;
}

/** @param {{type: string, source: string, id: string, subject?: string, data?: {answer?: {option?: string}}}} command */
function handle({ type, source, id: cause, subject, data }) {
	const key = JSON.stringify([source, cause]);
	const acknowledgement = recent.find((e) => e.key === key);
	if (acknowledgement) return socket?.send(acknowledgement.text); // a retry: do not act again
	const cancel = type === "control.cancel";
	const answers = subject === question && options.some((o) => o.id === data?.answer?.option);
	if (!waiting || !(cancel || answers)) {
		emit("control.rejected", { cause, data: { reason: "invalid" } }, key);
		return;
	}
	waiting = false;
	emit("control.accepted", { cause }, key);
	if (!cancel) emit("attention.answered", { cause, subject, capture: "full", data });
	emit("attention.resolved", { cause, subject: question, data: { resolution: cancel ? "dismissed" : "answered" } });
	emit(cancel ? "run.cancelled" : "run.finished", { cause, run: "r1" });
}

emit("session.started");
emit("run.started", { run: "r1" });
const options = [{ id: "allow", label: "Allow" }, { id: "deny", label: "Deny" }];
const question = emit("attention.requested", {
	run: "r1", severity: "notice", data: { kind: "permission", prompt: "Deploy?", options },
});

for (;;) {
	const current = (socket = new WebSocket(url));
	current.onopen = () => {
		current.send(JSON.stringify(hello));
		for (const e of recent) current.send(e.text); // also claims the session
		current.send('{"type":"ping"}');
	};
	current.onmessage = ({ data }) => {
		const message = JSON.parse(data);
		if (message.type === "pong") console.log("ready for commands");
		if (message.type === "error") console.error(`refused: ${data}`);
		if (message.type.startsWith("control.")) handle(message);
	};
	await new Promise((resolve) => (current.onclose = current.onerror = resolve));
	console.error("disconnected");
	await sleep(500 + 1000 * Math.random());
}
