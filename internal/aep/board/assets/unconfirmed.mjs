// Follows the answers that no agent has acknowledged, such as one to a sleeping laptop,
// and says if they were not applied. They outlast their cards and the page (R2873).

import { addressOf } from "./address.mjs";
import { sessionEvents } from "./api.mjs";
import { acknowledgeWithin, isInDoubt } from "./commands.mjs";
import { find, renderList, setText } from "./dom.mjs";
import { nameAt } from "./names.mjs";
import { provesUnapplied } from "./outcome.mjs";
import { paintNow, repaint } from "./paint.mjs";
import { endingTypes, questions, unlisted } from "./questions.mjs";
import { codingTools, relay, rows } from "./rows.mjs";
import { stored } from "./token.mjs";
import { list, placeKey, record, remember } from "./wire.mjs";

/** @import {Command} from "./commands.mjs" */
/** @import {Place} from "./wire.mjs" */
/** @typedef {Place & {id: string, question: string, by: string, sentAt: number}} Sent What is stored of an answer: no text. */
/** @typedef {{command?: Command, wasOffline?: boolean, dueAt?: number, verdict?: string}} Progress What only this page knows of it. */

const key = `sluice-board-unconfirmed:${location.pathname}`;
const maxSent = 16;
const keptFor = 86_400_000;
const retryAfter = 30_000;
const deadWithin = 300_000; // the relay has long closed a dead connection by then (R331)

const read = () => /** @type {Sent[]} */ (list(stored(() => JSON.parse(localStorage.getItem(key) ?? "[]"))).map(record));

let sent = read();
/** @type {Map<string, Progress>} by the command's ID */
const progresses = new Map();

/** @param {Sent[]} kept */
function keep(kept) {
	sent = kept.slice(-maxSent);
	stored(() => (sent.length ? localStorage.setItem(key, JSON.stringify(sent)) : localStorage.removeItem(key)));
}

/** Forgets all answers to the same question. @param {Sent} answer */
const settle = ({ session, question }) => keep(sent.filter((other) => other.session !== session || other.question !== question));

/** @param {Place} place @param {Command} command an answer that has just been sent */
export function followAnswer({ session, fleet }, command) {
	const { id, subject: question = "" } = command.event;
	remember(progresses, id, { command }, 2 * maxSent);
	keep([...sent, { session, fleet, id, question, by: relay.name, sentAt: Date.now() }]);
}

/** Finds out what has become of an answer, as far as that can be known now. @param {Sent} answer @param {Progress} progress */
function review(answer, progress) {
	const { command } = progress;
	const age = Date.now() - answer.sentAt;
	const wasRefusedAtOnce = command?.state === "refused" && age < acknowledgeWithin; // its card has said so
	if (command?.state === "accepted") return settle(answer);
	if (wasRefusedAtOnce || !(age < keptFor)) return keep(sent.filter((other) => other !== answer));
	const row = rows.get(placeKey(answer));
	progress.wasOffline ||= !row?.connected;
	if (command?.state === "sending") return;
	if (!row || (!unlisted(row) && !row.questions?.some((event) => event?.id === answer.question))) {
		if (performance.now() >= (progress.dueAt ?? 0)) void readEnding(answer, progress);
		return;
	}
	const isBack = row.connected && (progress.wasOffline || age > deadWithin);
	const isLost = isBack && codingTools.has(row.agent);
	progress.dueAt = 0;
	progress.verdict = isLost ? "Your answer was not applied, and the agent still asks." : "";
	if (isLost && command && isInDoubt(command)) {
		command.state = "lost";
		repaint();
	}
}

/** @param {Sent} answer @param {Progress} progress */
async function readEnding(answer, progress) {
	progress.dueAt = Infinity;
	try {
		const { events } = await sessionEvents(answer, { filter: JSON.stringify({ subject: answer.question, type: endingTypes }) });
		const ending = Object.fromEntries(events.map((event) => [event.type, event]));
		if (events.some(({ cause }) => cause === answer.id)) settle(answer);
		else if (provesUnapplied(ending, events[0]?.agent ?? "")) progress.verdict = "Your answer was not applied: the question closed without it.";
		else progress.verdict = "The agent never confirmed your answer, and the question has closed.";
	} catch {
		progress.dueAt = performance.now() + retryAfter;
	}
	repaint();
}

/** Shows a note for each question whose answer had no known effect, unless its card says so. */
export function showUnapplied() {
	if (!relay.live) return;
	const own = sent.filter(({ by }) => by === relay.name);
	for (const answer of own) {
		const progress = progresses.get(answer.id) ?? {};
		remember(progresses, answer.id, progress, 2 * maxSent);
		review(answer, progress);
	}
	const onCards = new Set([...questions.values()].flatMap(({ attempts }) => attempts.map(({ event }) => event.id)));
	const told = own.filter((answer) => sent.includes(answer) && !onCards.has(answer.id) && progresses.get(answer.id)?.verdict);
	const latest = new Map(told.map((answer) => [answer.question, answer]));
	renderList(find("#unapplied"), "unapplied", [...latest.values()], ({ id }) => id, (note, answer) => {
		setText(find("a", note), nameAt(answer));
		find("a", note).setAttribute("href", addressOf(answer, answer.question));
		setText(find("span", note), progresses.get(answer.id)?.verdict ?? "");
		find("button", note).onclick = () => {
			settle(answer);
			find("#inbox-title").focus({ preventScroll: true });
			paintNow();
		};
	});
}

addEventListener("storage", (event) => {
	if (event.key === key) sent = read();
});
