// Runs the board's decisions without its page, for board_test.go. Each line of input is a
// request, and gets one line of output.

import { createInterface } from "node:readline";

/** @import {Question} from "../assets/questions.mjs" */
/** @import {Row, Snapshot} from "../assets/wire.mjs" */

// What the modules touch of a browser.
const anyElement = { textContent: "" };
const document = Object.assign(new EventTarget(), { querySelector: () => anyElement });
Object.assign(globalThis, { window: globalThis, location: { pathname: "/" }, document, addEventListener() {} });
Reflect.deleteProperty(globalThis, "localStorage"); // Node's needs a file, and warns without one

const { newCommand } = await import("../assets/commands.mjs");
const { bind } = await import("../assets/consent.mjs");
const { outcomeOf, respond } = await import("../assets/outcome.mjs");
const { readChoices, readPrompt } = await import("../assets/prompt.mjs");
const { questions, syncQuestions } = await import("../assets/questions.mjs");
const { beginSnapshot, endSnapshot, putRow } = await import("../assets/rows.mjs");

/** @param {string} text a frame of a watch, as the relay sent it */
function take(text) {
	/** @type {Snapshot & Row & {type: string}} */
	const frame = JSON.parse(text);
	if (frame.type === "snapshot") beginSnapshot(frame);
	if (frame.type === "row") putRow(frame);
	if (frame.type === "snapshot.end") endSnapshot();
}

/** Returns what a card shows, and the command that choosing an option sends, if any. @param {Question} question @param {string} option */
function cardOf(question, option) {
	const { event, row, heading } = question;
	const { ask, command, says, diff } = readPrompt(event);
	const labels = readChoices(event.data?.options).map(({ name }) => name);
	const bound = outcomeOf(question) ? undefined : bind(question, event, { option });
	const sent = bound && newCommand(respond, { session: row.session, subject: event.id, cause: event.id, ...bound });
	return { shown: [...Object.values(heading), ask, command, says, diff, ...labels].join("\n"), command: sent?.event };
}

for await (const line of createInterface({ input: process.stdin })) {
	/** @type {{reload: boolean, frames: string[], option: string}} */
	const { reload, frames, option } = JSON.parse(line);
	if (reload) questions.clear();
	frames.forEach(take);
	syncQuestions();
	console.log(JSON.stringify([...questions.values()].map((question) => cardOf(question, option))));
}
