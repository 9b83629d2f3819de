// Shows the events of all sessions, and resumes after a disconnect.
const relay = "http://127.0.0.1:8787";
// Starts an hour ago. The notice "open" tells the page its first cursor.
// Routine events may wait for 250 ms; questions and errors never do.
const query = new URLSearchParams({ since: "1h", notices: "1", delay: "250ms" });
if (location.hash) query.set("access_token", decodeURIComponent(location.hash.slice(1)));

/** @type {Map<string, string>} */
const rows = new Map();
let drawing = 0;

/**
 * @param {string} id
 * @param {string} text
 */
function show(id, text) {
	const element = document.getElementById(id);
	if (element) element.textContent = text; // never innerHTML: events are untrusted
}

function draw() {
	drawing = 0;
	show("events", [...rows.values()].sort(new Intl.Collator("en", { numeric: true }).compare).join("\n"));
}

/** @param {MessageEvent<string>} message */
function receive({ data, lastEventId }) {
	if (lastEventId) query.set("cursor", lastEventId); // for a new EventSource; it wins over since
	const { type, source, id, session, seq, reason } = JSON.parse(data);
	if (type === "open") show("state", "live");
	if (type === "gap") show("gap", `possible gap: ${reason}`);
	if (seq === undefined) return;
	rows.set(JSON.stringify([source, id]), `${session} ${seq} ${type}`); // a repeat replaces its first copy
	if (rows.size > 1000) rows.delete(rows.keys().next().value ?? "");
	drawing ||= window.setTimeout(draw, 50);
}

function connect() {
	const stream = new EventSource(`${relay}/stream?${query}`);
	stream.onmessage = receive;
	stream.addEventListener("gap", receive);
	stream.addEventListener("open", (e) => e instanceof MessageEvent && receive(e)); // not the browser's own
	stream.onerror = () => {
		if (stream.readyState !== EventSource.CLOSED) return show("state", "reconnecting"); // from its cursor
		show("state", "failed, retrying: check the relay's address, the token and the page's origin");
		window.setTimeout(connect, 5000);
	};
}

connect();
