// Answers a session's first question. Usage: node answer.mjs SESSION OPTION
const url = new URL(`${process.env.SLUICE_URL ?? "http://127.0.0.1:8787"}/socket`.replace(/^http/, "ws"));
if (process.env.AEP_TOKEN) url.searchParams.set("access_token", process.env.AEP_TOKEN);

const [session, option] = process.argv.slice(2);
const id = crypto.randomUUID();
const socket = new WebSocket(url);
/** @param {object} message */
const send = (message) => socket.send(JSON.stringify(message));
let sent = false;

socket.onopen = () => {
	send({ type: "hello", versions: ["0.1"], role: "consumer" });
	send({ type: "subscribe", id: "main", filter: { session }, from: [{ session }] });
};
socket.onerror = () => {
	throw new Error("connection failed: check SLUICE_URL and AEP_TOKEN");
};
/** @param {MessageEvent<string>} received */
socket.onmessage = ({ data }) => {
	const message = JSON.parse(data);
	if (message.type === "attention.requested" && !sent) {
		sent = true;
		send({
			aep: "0.1", id, type: "control.attention.respond", time: new Date(),
			source: "urn:example:operator", agent: "operator",
			session, subject: message.id, cause: message.id, data: { answer: { option } },
		});
	} else if (message.cause === id) {
		console.log(message.type, message.code ?? message.data?.reason ?? "");
		process.exit(message.type === "control.accepted" ? 0 : 1);
	}
};
