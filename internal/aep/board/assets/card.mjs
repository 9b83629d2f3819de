// One question's card. It keeps its height from the question to the outcome, so
// that the cards below stay where they are.

import "./composing.mjs";
import { addressOf } from "./address.mjs";
import { newCommand, problemOf, sendCommand } from "./commands.mjs";
import { bind, denialOf, inConflict } from "./consent.mjs";
import { element, showDiff, showLabel, showPlan } from "./content.mjs";
import { digest } from "./digest.mjs";
import { byIndex, find, renderList, setText } from "./dom.mjs";
import { draftOf, setDraft, unstored } from "./drafts.mjs";
import { entered, fillIn, readFields, readValues, showAllowed, showFields, withLabels } from "./form.mjs";
import { visible } from "./format.mjs";
import { endsRound, shownUnder } from "./kept.mjs";
import { lacksText, showKept } from "./keptcard.mjs";
import { showLastWords } from "./lastwords.mjs";
import { nameOf } from "./names.mjs";
import { outcomeOf, respond } from "./outcome.mjs";
import { announce, paintNow } from "./paint.mjs";
import { declines, readChoices, readPrompt, widerAllows } from "./prompt.mjs";
import { awaitsOthers, deadlineOf, endingOf } from "./questions.mjs";
import { reveal } from "./reveal.mjs";
import { now, relay } from "./rows.mjs";
import { bringIntoView, isOnScreen, steadily, unsettle } from "./steady.mjs";
import { followAnswer } from "./unconfirmed.mjs";
import { isKept, keyOf, list, placeKey, record, text } from "./wire.mjs";
import { age, fleetName, joined, span } from "./words.mjs";

/** @import {Answer} from "./consent.mjs" */
/** @import {Choice} from "./prompt.mjs" */
/** @import {Question} from "./questions.mjs" */
/** @import {AgentEvent} from "./wire.mjs" */

const maxAttempts = 8;
// A longer prompt is folded in the inbox.
const maxLines = 25;
const maxLength = 1500;
// The adapter begins an incomplete prompt with a warning, for clients that have none of their own.
const adapterWarning = /^\[WARNING: [a-z ,']{1,60}\] /;
const [plainSend] = readChoices([{ id: "send", label: "Send" }]);
const planRequest = "Permission requested: ExitPlanMode";

/** @type {WeakMap<HTMLElement, {event: AgentEvent, conflict: boolean, draft: string}>} what each card was built from, and the name of its draft */
const built = new WeakMap();

/** @param {string} selector @param {HTMLElement} card */
const control = (selector, card) => /** @type {HTMLInputElement} */ (find(selector, card));

/** @param {HTMLElement} card @param {Question} question @param {boolean} mayFold */
export function showCard(card, question, mayFold) {
	const { row, event, heading: { title } } = question;
	const from = built.get(card);
	const hasNewConflict = !question.closedAt && !from?.conflict && inConflict(question);
	if (from?.event !== event || hasNewConflict) build(card, question);
	showLastWords(card, question);
	showKept(card, question);
	card.ariaLabel = visible(`Question from ${title}`);
	showNames(card, question, !mayFold);
	const waited = age(event.time);
	const left = question.closedAt ? 0 : deadlineOf(question) - now();
	const isUrgent = left > 0 && left < Infinity;
	const when = isUrgent ? `${span(left)} left` : waited && `${waited} ago`;
	setText(find("time", card), question.closedAt ? "Closed" : joined(question.stale && (row.heard || question.superseded ? "Stale" : "Offline"), when));
	card.classList.toggle("urgent", isUrgent);
	const isFolded = mayFold && !card.dataset.unfolded && (awaitsOthers(question) || card.classList.contains("long"));
	card.classList.toggle("folded", isFolded);

	const outcome = outcomeOf(question);
	const problem = question.closedAt ? "" : withLabels(problemOf(question.attempts), [event]);
	const news = outcome?.text ?? problem;
	const hasNews = question.attempts.length > 0 && news !== "" && news !== card.dataset.news;
	if (hasNews) announce(`${title}: ${news}`);
	card.dataset.news = news;
	if ((outcome || !relay.live) && card.contains(document.activeElement) && document.activeElement?.closest("form")) card.focus({ preventScroll: true });
	if (outcome) card.dataset.step = "outcome";
	else if (card.dataset.step !== "second") card.dataset.step = "answer";
	if (card.dataset.step === "answer") card.classList.remove("confirming");
	card.dataset.tone = outcome?.tone ?? "";
	card.classList.toggle("closed", question.closedAt > 0);
	card.classList.toggle("stale", question.stale === true);
	find(".superseded", card).hidden = !question.superseded;
	card.classList.toggle("others", awaitsOthers(question));
	// Only a card that has had buttons keeps their room.
	if (!outcome) card.classList.add("answerable");
	setText(find(".outcome", card), outcome?.text ?? "");
	if (!question.closedAt) setText(find(".problem", card), problem);
	if (question.closedAt) showAllowed(find(".fields", card), readFields(event), endingOf(question)["attention.answered"]?.data?.answer);
	const isLocked = !relay.live || isFolded || outcome !== undefined;
	for (const part of [".answers", ".second", ".reason input"]) control(part, card).disabled = isLocked;
	// Not their whole group, because a preview in it can still be read and scrolled.
	for (const input of card.querySelectorAll(".fields input, .inputs .reply")) input.toggleAttribute("disabled", isLocked || input.hasAttribute("hidden"));
	if (hasNews && !outcome && question.attempts.at(-1)?.state === "refused" && isOnScreen(card)) bringIntoView(find(".problem", card));
	const ending = endingOf(question);
	if (question.closedAt && Object.keys(ending).length > 0 && !endsRound(ending["attention.resolved"])) setDraft(built.get(card)?.draft ?? "", "");
}

/**
 * Says where a question comes from. On its session's page, a card leaves out the names that the page has (R4382).
 * @param {HTMLElement} card @param {Question} question @param {boolean} isOnItsPage
 */
function showNames(card, { row, event, heading: { title, task, who } }, isOnItsPage) {
	const asker = joined(fleetName(row.fleet), who);
	const isRepeat = isOnItsPage && (task || title) === nameOf(row) && (!task || title === row.project);
	const link = find("h3 a", card);
	setText(link, isRepeat ? asker || "Question" : title);
	setText(find(".task", card), isRepeat ? "" : task);
	setText(find(".who", card), isRepeat ? "" : asker);
	const address = addressOf(shownUnder(row), isKept(row.session) ? row.session : event.id); // each round has another ID
	if (isOnItsPage) link.removeAttribute("href");
	else if (link.getAttribute("href") !== address) link.setAttribute("href", address);
}

/**
 * Prepares a card to be folded (R2868), and says how its wait could be longer (R2869).
 * @param {HTMLElement} card @param {Question} question @param {boolean} isPlan
 */
function showLimits(card, question, isPlan) {
	const { data = {}, time } = question.event;
	const prompt = text(data.prompt);
	card.classList.toggle("long", prompt.length > maxLength || prompt.split("\n").length > maxLines);
	const unfold = find(".unfold", card);
	setText(unfold, awaitsOthers(question) ? "Show" : `Show the whole ${isPlan ? "plan" : "question"}`);
	unfold.onclick = () => {
		card.dataset.unfolded = "true";
		card.focus({ preventScroll: true });
		paintNow();
		unsettle(card); // a double tap must not answer
	};
	const longer = typeof data.away_ms === "number" ? data.away_ms : 0;
	const wait = Date.parse(text(data.expires_at)) - Date.parse(time);
	// If the wait is nearly that long, away has been run since the question was asked.
	find(".away", card).hidden = !(wait < longer / 2) || awaitsOthers(question);
	setText(find(".away span", card), span(longer));
}

/** Shows the parts that depend only on the event, and on whether it is in conflict. @param {HTMLElement} card @param {Question} question */
function build(card, question) {
	const { event } = question;
	const prompt = readPrompt(event);
	const conflict = inConflict(question);
	// Another text under the same ID must not get this one's answer. A kept question's next round has the same text, and keeps a corrected amount.
	const [id, wording] = isKept(event.session) ? ["", { ...event.data, for: null }] : [event.id, event.data ?? {}];
	const name = keyOf(placeKey(question.row), id, conflict ? "conflict" : digest(wording));
	const draft = readFields(event).length ? unstored(name) : name; // a form may ask for a password
	built.set(card, { event, conflict, draft });
	if (conflict) card.dataset.step = "answer"; // takes back a second step
	card.dataset.question = event.id;
	showPrompt(card, event, prompt);
	showLimits(card, question, prompt.isPlan);
	find(".disputed", card).hidden = !conflict;

	const onlyDenies = conflict || lacksText(question);
	const fields = onlyDenies ? [] : readFields(event);
	const offered = onlyDenies ? [denialOf(event)] : readChoices(event.data?.options);
	const options = offered.filter((option) => fields.length === 0 || declines(option));
	const allow = fields.length ? offered.find(({ id }) => id === "allow") : undefined;
	const send = allow ?? plainSend;
	const refusal = options.find(({ id }) => id === "deny" || id === "decline");
	const isChoice = fields.length === 0 && options.length > 0;
	const [reply, reason] = [control(".reply", card), control(".reason input", card)];
	/** @param {Answer} answer */
	const submit = (answer) => sendAnswer(question, event, answer, draft);
	/** @param {string} label @param {Answer} answer */
	const consent = (label, answer) => (prompt.incomplete ? askAgain(card, label, () => submit(answer)) : submit(answer));
	showFields(find(".fields", card), fields);
	if (fields.length === 1 && prompt.ask && `: ${fields[0].label}`.endsWith(`: ${prompt.ask}`)) find(".ask", card).hidden = true; // the field says it
	reply.hidden = fields.length + options.length > 0;
	find(".inputs", card).hidden = isChoice;
	showLabel(find(".send", card), send);
	find(".send", card).hidden = control(".send", card).disabled = isChoice;
	find(".reason", card).hidden = !refusal || event.data?.no_reason === true;
	fillIn(find("form", card), draftOf(draft));
	if (reason.value) find(".reason", card).setAttribute("open", "");
	find("form", card).oninput = () => setDraft(draft, entered(find("form", card)));
	setText(find(".reason summary", card), `Give a reason for ${refusal?.id === "decline" ? "declining" : "denying"}`);
	find("form", card).onsubmit = (submitted) => {
		submitted.preventDefault();
		const values = fields.length ? readValues(find(".fields", card), fields) : undefined;
		if (values) consent(send.name, allow ? { option: allow.id, values } : { values });
		else if (!reply.hidden && reply.value.trim()) consent(send.name, { text: reply.value });
	};
	reason.onkeydown = (pressed) => {
		if (pressed.key !== "Enter") return;
		pressed.preventDefault(); // it would send the form's values
		if (reason.value.trim()) submit({ option: refusal?.id, text: reason.value.trim() });
	};
	showOptions(find(".options", card), options, !prompt.incomplete, (option) => {
		const reach = widerAllows.get(option.id);
		if (declines(option)) submit({ option: option.id, text: reason.value.trim() || undefined });
		else consent(reach ? `Allow ${reach}` : option.name, { option: option.id });
	});
}

/** @param {HTMLElement} card @param {AgentEvent} event @param {ReturnType<typeof readPrompt>} prompt */
function showPrompt(card, event, prompt) {
	if (!card.querySelector(".plan")) find(".command", card).after(element("div", "plan"), element("pre", "diff"), element("p", "withheld soft"));
	const ask = prompt.incomplete ? prompt.ask.replace(adapterWarning, "") : prompt.ask;
	reveal(find(".ask", card), (prompt.isPlan && ask === planRequest ? "Carry out this plan?" : ask) || (prompt.command ? "" : joined("Question", event.subject)));
	reveal(find(".command", card), prompt.isPlan ? "" : prompt.command);
	showPlan(find(".plan", card), prompt.isPlan ? prompt.command : "");
	showDiff(find(".diff", card), prompt.diff);
	find(".diff", card).translate = false;
	showWithheld(find(".withheld", card), event, prompt.isWithheld);
	reveal(find(".says span", card), prompt.says);
	find(".says", card).hidden = !prompt.says;
	find(".incomplete", card).replaceChildren(element("strong", "", ["Incomplete."]), ` ${whatIsMissing(prompt)}`, element("span", "elsewhere", [" Check it in the agent’s window."]));
	find(".incomplete", card).hidden = !prompt.incomplete;
}

/** Says how to get the diff or the previews that the adapter has kept back. @param {HTMLElement} note @param {AgentEvent} event @param {boolean} lacksDiff */
function showWithheld(note, event, lacksDiff) {
	// If only this reader's ceiling hides a preview, installing again would not help.
	const choices = list(event.data?.fields).flatMap((field) => list(record(field).choices));
	const lacksPreview = choices.some((choice) => record(record(choice).preview).withheld === true);
	const [lack, things] = lacksDiff ? ["The change is not shown.", "changes"] : ["The previews are not shown.", "previews"];
	// The name becomes part of a command that somebody may copy.
	const tool = /^[a-z][a-z-]{0,31}$/.test(text(event.agent)) ? event.agent : "TOOL";
	const remedy = element("code", "", [`sluice adapter install ${tool} `, element("span", "", ["--capture redacted"])]);
	note.replaceChildren(element("strong", "", [lack]), element("span", "elsewhere", [` To see ${things} here, run this on the agent’s machine: `, remedy]));
	note.hidden = !lacksDiff && !lacksPreview;
}

/** Returns the warning for an incomplete prompt (R2154). @param {ReturnType<typeof readPrompt>} prompt */
function whatIsMissing({ isPlan, diff, isWithheld }) {
	if (isPlan) return "Part of the plan’s text is missing.";
	if (diff || isWithheld) return "Text is cut or hidden, so the change may do more than is shown.";
	return "The command may do more than is shown.";
}

/**
 * The harmless option comes first, so it is the one that Tab reaches first. Wider allows come last, and are smaller.
 * @param {HTMLElement} parent @param {Choice[]} options @param {boolean} mayStress @param {(option: Choice) => void} choose
 */
function showOptions(parent, options, mayStress, choose) {
	const wider = options.filter(({ id }) => widerAllows.has(id));
	const main = [...options.filter(declines), ...options.filter((option) => !declines(option) && !wider.includes(option))];
	renderList(parent, "option", [...main, ...wider], byIndex, (button, option, i) => {
		showLabel(button, option);
		button.classList.toggle("primary", mayStress && i === 1 && main.length === 2 && declines(main[0]));
		button.classList.toggle("wider", i >= main.length);
		button.onclick = () => choose(option);
	});
}

/**
 * The second step of an incomplete prompt. Cancel takes the focus and the place
 * of the first step's buttons, so that neither a double tap nor a held key confirms.
 * @param {HTMLElement} card @param {string} label @param {() => void} confirmed
 */
function askAgain(card, label, confirmed) {
	steadily(() => {
		find(".cancel", card).style.minHeight = `${find(".answers", card).offsetHeight}px`;
		card.dataset.step = "second";
		card.classList.add("confirming"); // keeps the step's room for the outcome
	});
	unsettle(card);
	setText(find(".confirm", card), `${label} anyway`);
	announce(`The question is incomplete. ${label} anyway?`);
	find(".confirm", card).onclick = confirmed;
	find(".cancel", card).onclick = () => {
		card.dataset.step = "answer";
		unsettle(card);
		paintNow();
		card.focus({ preventScroll: true });
	};
	find(".cancel", card).focus({ preventScroll: true });
}

/** @param {Question} question @param {AgentEvent} shown what the card was built from @param {Answer} answer @param {string} draft its name */
function sendAnswer(question, shown, answer, draft) {
	const bound = bind(question, shown, answer);
	if (!bound || outcomeOf(question) || !relay.live) return;
	const command = newCommand(respond, { session: question.row.session, subject: shown.id, cause: shown.id, ...bound });
	command.changed = () => command.state === "accepted" && setDraft(draft, "");
	question.attempts = [...question.attempts, command].slice(-maxAttempts);
	sendCommand(command);
	followAnswer(question.row, command);
	paintNow();
}
