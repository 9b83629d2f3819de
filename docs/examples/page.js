// Shows the events of all sessions, and resumes after a disconnect.
const relay = "http://127.0.0.1:8787";
// EventSource needs a listener for each type: onmessage receives nothing.
const types = [
	"session.started", "session.ended", "run.started", "run.finished", "run.failed", "run.cancelled",
	"tool.requested", "tool.completed", "tool.failed", "progress.status", "attention.requested",
];
const query = new URLSearchParams({ filter: JSON.stringify({ type: types }) });
if (location.hash) query.set("access_token", decodeURIComponent(location.hash.slice(1)));

/** @type {Map<string, {session: string, epoch: number, seq: number, type: string}>} */
const events = new Map();

/**
 * @param {string} id
 * @param {string} text
 */
function show(id, text) {
	const element = document.getElementById(id);
	if (element) element.textContent = text; // never innerHTML: events are untrusted
}

/** @param {string[]} texts Events as JSON. A repeat replaces its first copy. */
function add(texts) {
	for (const text of texts) {
		const event = { epoch: 0, ...JSON.parse(text) };
		events.set(JSON.stringify([event.source, event.id]), event);
	}
	for (const key of [...events.keys()].slice(0, -1000)) events.delete(key);
	const rows = [...events.values()];
	rows.sort((a, b) => a.session.localeCompare(b.session) || a.epoch - b.epoch || a.seq - b.seq);
	show("events", rows.map((e) => `${e.session} ${e.seq} ${e.type}`).join("\n"));
}

async function loadHistory() {
	const response = await fetch(`${relay}/stream?${query}&from=all&live=0`);
	const lines = (await response.text()).split("\n");
	if (!lines.includes(": replay-complete")) throw new Error("incomplete history");
	add(lines.filter((line) => line.startsWith("data: ")).map((line) => line.slice(6)));
}

function connect() {
	const stream = new EventSource(`${relay}/stream?${query}&notices=1`);
	let boot = "";
	let timer = 0;
	const startOver = () => {
		show("state", "failed, retrying: check the relay's address, the token and the page's origin");
		stream.close();
		timer ||= window.setTimeout(connect, 5000);
	};
	for (const type of types) stream.addEventListener(type, (e) => add([e.data]));
	stream.addEventListener("open", (e) => {
		if (!(e instanceof MessageEvent)) return; // the browser's own open event
		show("state", "live");
		const previous = boot;
		boot = JSON.parse(e.data).boot;
		if (boot !== previous || !e.lastEventId) loadHistory().catch(startOver);
	});
	stream.addEventListener("shed", () => loadHistory().catch(startOver));
	stream.addEventListener("replay-exhausted", (e) => show("gap", `possible gap: ${e.data}`));
	stream.onerror = () => {
		if (stream.readyState === EventSource.CLOSED) startOver();
		else show("state", "reconnecting"); // the browser resumes with Last-Event-ID
	};
}

connect();
