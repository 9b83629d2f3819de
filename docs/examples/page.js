// Shows the last 1,000 events. The client resumes after a disconnect, and drops repeats.
import { connect } from "http://127.0.0.1:8787/client.mjs";

const [problem, events] = document.querySelectorAll("#problem, #events");
const sluice = connect({ token: decodeURIComponent(location.hash.slice(1)) });
try {
	// Routine events may wait for 250 ms; questions and errors never do.
	for await (const { event, gap } of sluice.follow({ cursor: "start", delay: 250, transport: "websocket" })) {
		if (gap) problem.textContent = `possible gap: ${gap}`;
		if (event?.seq !== undefined) events.append(`${event.session} ${event.seq} ${event.type}\n`); // never innerHTML
		if (events.childNodes.length > 1000) events.firstChild?.remove();
	}
} catch (error) {
	problem.textContent = String(error);
}
