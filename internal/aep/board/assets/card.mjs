// One question's card. It keeps its height from the question to the outcome, so
// that the cards below stay where they are.

import { addressOf } from "./address.mjs";
import { newCommand, problemOf, refuse, sendCommand } from "./commands.mjs";
import { digestOf } from "./digest.mjs";
import { byIndex, find, renderList, setText } from "./dom.mjs";
import { readFields, readValues, showFields } from "./form.mjs";
import { visible } from "./format.mjs";
import { outcomeOf, respond } from "./outcome.mjs";
import { announce, paintNow } from "./paint.mjs";
import { declines, readChoices, readPrompt } from "./prompt.mjs";
import { reveal } from "./reveal.mjs";
import { isForOthers, now, relay } from "./rows.mjs";
import { steadily, unsettle } from "./steady.mjs";
import { text } from "./wire.mjs";
import { age, fleetName, joined, nameOf, ownerOf, span } from "./words.mjs";

/** @import {Question} from "./questions.mjs" */
/** @import {AgentEvent} from "./wire.mjs" */
/** @typedef {{option?: string, text?: string, values?: object}} Answer */

const maxAttempts = 8;
const expiryShownWithin = 600_000;

/** @type {WeakMap<HTMLElement, AgentEvent>} what each card was built from */
const built = new WeakMap();

/** @param {string} selector @param {HTMLElement} card */
const control = (selector, card) => /** @type {HTMLInputElement} */ (find(selector, card));

/** @param {HTMLElement} card @param {Question} question */
export function showCard(card, question) {
	const { row, event } = question;
	if (built.get(card) !== event) build(card, question);
	const title = row.project || nameOf(row);
	card.ariaLabel = visible(`Question from ${title}`);
	setText(find("h3 a", card), title);
	setText(find(".who", card), joined(fleetName(row.fleet), ownerOf(row)));
	setText(find(".task", card), (row.project && row.label) || "");
	const waited = age(event.time);
	setText(find("time", card), question.closedAt ? "Closed" : joined(question.stale && "Stale", waited && `${waited} ago`, expiry(event)));

	const outcome = outcomeOf(question);
	const problem = question.closedAt ? "" : problemOf(question.attempts);
	const news = outcome?.text ?? problem;
	if (question.attempts.length && news && news !== card.dataset.news) announce(`${title}: ${news}`);
	card.dataset.news = news;
	if ((outcome || !relay.live) && card.contains(document.activeElement) && document.activeElement?.closest("form")) card.focus({ preventScroll: true });
	if (outcome) card.dataset.step = "outcome";
	else if (card.dataset.step !== "second") card.dataset.step = "answer";
	if (card.dataset.step === "answer") card.classList.remove("confirming");
	card.dataset.tone = outcome?.tone ?? "";
	card.classList.toggle("closed", question.closedAt > 0);
	card.classList.toggle("stale", question.stale === true);
	card.classList.toggle("others", isForOthers(row));
	if (!question.closedAt) find(".disputed", card).hidden = !question.disputed;
	// Only a card that has had buttons keeps their room.
	if (!outcome) card.classList.add("answerable");
	setText(find(".outcome", card), outcome?.text ?? "");
	if (!question.closedAt) setText(find(".problem", card), problem);
	for (const part of [".inputs", ".answers", ".second", ".reason input"]) control(part, card).disabled = !relay.live || outcome !== undefined;
}

/** @param {AgentEvent} event */
function expiry({ data }) {
	const left = Date.parse(text(data?.expires_at)) - now();
	return left > 0 && left < expiryShownWithin ? `${span(left)} left` : "";
}

/** Shows the parts that depend only on the event. @param {HTMLElement} card @param {Question} question */
function build(card, question) {
	const { event } = question;
	const prompt = readPrompt(event);
	built.set(card, event);
	card.dataset.question = event.id;
	find("h3 a", card).setAttribute("href", addressOf(question.row, event.id));
	reveal(find(".ask", card), prompt.ask || (prompt.command ? "" : joined("Question", event.subject)));
	reveal(find(".command", card), prompt.command);
	reveal(find(".says span", card), prompt.says);
	find(".says", card).hidden = !prompt.says;
	find(".incomplete", card).hidden = !prompt.incomplete;
	find(".disputed", card).hidden = !question.disputed;

	const fields = readFields(event);
	const options = fields.length ? [] : readChoices(event.data?.options);
	const [reply, reason] = [control(".reply", card), control(".reason input", card)];
	/** @param {Answer} answer */
	const submit = (answer) => void sendAnswer(question, event, answer);
	/** @param {string} label @param {Answer} answer */
	const consent = (label, answer) => (prompt.incomplete ? askAgain(card, label, () => submit(answer)) : submit(answer));
	showFields(find(".fields", card), fields);
	reply.hidden = reply.disabled = fields.length + options.length > 0;
	find(".inputs", card).hidden = options.length > 0;
	find(".send", card).hidden = control(".send", card).disabled = options.length > 0;
	find(".reason", card).hidden = !options.some(({ id }) => id === "deny");
	find("form", card).onsubmit = (submitted) => {
		submitted.preventDefault();
		const values = fields.length ? readValues(find(".fields", card), fields) : undefined;
		if (values) consent("Send", { values });
		else if (!reply.hidden && reply.value.trim()) consent("Send", { text: reply.value });
	};
	reason.onkeydown = ({ key, isComposing }) => {
		if (key === "Enter" && !isComposing && reason.value.trim()) submit({ option: "deny", text: reason.value.trim() });
	};
	// The harmless option comes first, so it is the one that Tab reaches first.
	const ordered = [...options.filter(declines), ...options.filter((option) => !declines(option))];
	renderList(find(".options", card), "option", ordered, byIndex, (button, option, i) => {
		setText(button, option.label);
		button.classList.toggle("primary", i === 1 && ordered.length === 2 && declines(ordered[0]) && !prompt.incomplete);
		button.onclick = () => {
			if (declines(option)) submit({ option: option.id, text: reason.value.trim() || undefined });
			else consent(option.label, { option: option.id });
		};
	});
}

/**
 * The second step of an incomplete prompt. Cancel takes the focus and the place
 * of the first step's buttons, so that neither a double tap nor a held key confirms.
 * @param {HTMLElement} card @param {string} label @param {() => void} confirmed
 */
function askAgain(card, label, confirmed) {
	steadily(() => {
		card.dataset.step = "second";
		card.classList.add("confirming"); // keeps the step's room for the outcome
	});
	unsettle(card);
	setText(find(".confirm", card), `${label} anyway`);
	announce(`The command is incomplete. ${label} anyway?`);
	find(".confirm", card).onclick = confirmed;
	find(".cancel", card).onclick = () => {
		card.dataset.step = "answer";
		unsettle(card);
		paintNow();
		card.focus({ preventScroll: true });
	};
	find(".cancel", card).focus({ preventScroll: true });
}

/** @param {Question} question @param {AgentEvent} shown what the card was built from @param {Answer} answer */
async function sendAnswer(question, shown, answer) {
	if (outcomeOf(question) || !relay.live) return;
	const capture = answer.text || answer.values ? "redacted" : undefined; // the level of free text (AEP-0004)
	const command = newCommand(respond, { session: question.row.session, subject: shown.id, cause: shown.id, capture, data: { answer } });
	question.attempts = [...question.attempts, command].slice(-maxAttempts);
	paintNow();
	try {
		const digest = await digestOf(shown.data);
		// A digest lets a reader guess the text, so it has the text's level.
		if (digest) Object.assign(command.event, { capture: shown.capture === "full" ? "full" : "redacted", data: { answer, sluicedigests: [digest] } });
		sendCommand(command);
	} catch {
		refuse(command, "this browser cannot bind an answer to the question’s text. Answer in the agent’s terminal", false);
		paintNow();
	}
}
