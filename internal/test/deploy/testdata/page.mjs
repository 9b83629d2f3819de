// A page that a test controls (page_test.go). It polls its server for commands
// and posts what it sees. It never reconnects a stream: that is EventSource's job.

/** @typedef {{id: number, action: "listen" | "fetch" | "roster" | "follow" | "close", url: string, headers?: Record<string, string>}} Command */
/** @typedef {{id: number, kind: string, data?: string, lastEventId?: string, status?: number}} Report */

/** @type {Map<number, EventSource>} */
const sources = new Map();

/** @type {Promise<unknown>} */
let posted = Promise.resolve();

/**
 * Posts a report after all earlier ones.
 * @param {Report} line
 */
function report(line) {
	posted = posted.then(() => fetch("reports", { method: "POST", body: JSON.stringify(line) }));
}

/** @param {Command} command */
function listen({ id, url }) {
	const source = new EventSource(url);
	sources.set(id, source);
	for (const kind of ["progress.status", "open", "replay-exhausted", "shed"]) {
		source.addEventListener(kind, (event) => {
			// The browser's own "open" event has no data, unlike the relay's notice.
			if (event instanceof MessageEvent) report({ id, kind, data: event.data, lastEventId: event.lastEventId });
		});
	}
	source.onerror = () => report({ id, kind: source.readyState === EventSource.CLOSED ? "gave-up" : "retrying" });
}

/** @param {Command} command */
async function get({ id, url, headers }) {
	try {
		const response = await fetch(url, { headers });
		report({ id, kind: "response", status: response.status, data: await response.text() });
	} catch (error) {
		report({ id, kind: "blocked", data: String(error) });
	}
}

/** @param {Command} command */
function roster({ id, url }) {
	const socket = new WebSocket(url);
	socket.onopen = () => {
		socket.send(JSON.stringify({ type: "hello", versions: ["0.1"], role: "consumer", identity: { agent: "page" } }));
		socket.send(JSON.stringify({ type: "roster", id: "r" }));
	};
	socket.onmessage = ({ data }) => {
		if (JSON.parse(data).type === "hello") return;
		report({ id, kind: "response", data });
		socket.close();
	};
	socket.onerror = () => report({ id, kind: "blocked" });
}

/**
 * Follows all events on a WebSocket, which must be compressed.
 * @param {Command} command
 */
function follow({ id, url }) {
	const socket = new WebSocket(url);
	socket.onopen = () => {
		if (!socket.extensions.includes("permessage-deflate")) report({ id, kind: "not-compressed" });
		socket.send(JSON.stringify({ type: "hello", versions: ["0.1"], role: "consumer" }));
		socket.send(JSON.stringify({ type: "subscribe", id: "s", from: "all" }));
	};
	socket.onmessage = ({ data }) => {
		if (JSON.parse(data).type === "progress.status") report({ id, kind: "progress.status", data });
	};
	socket.onclose = ({ code }) => report({ id, kind: code === 1001 ? "ended" : `closed with ${code}` });
}

for (;;) {
	/** @type {Command} */
	const command = await (await fetch("commands", { method: "POST" })).json();
	if (command.action === "listen") listen(command);
	else if (command.action === "fetch") get(command);
	else if (command.action === "roster") roster(command);
	else if (command.action === "follow") follow(command);
	else sources.get(command.id)?.close();
}
