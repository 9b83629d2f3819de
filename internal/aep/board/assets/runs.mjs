// The finished and failed runs below the questions (R2160), each with its reply or
// its cause, and a box for the next instruction. Those that a teammate has stopped
// or paused are among them (R2870).

import { addressOf } from "./address.mjs";
import { clear, isCleared } from "./cleared.mjs";
import { newCommand, sendCommand } from "./commands.mjs";
import { children, find, renderList, setText } from "./dom.mjs";
import { visible } from "./format.mjs";
import { showInstruction, takeInstruction } from "./instructions.mjs";
import { isLive, keptOf } from "./kept.mjs";
import { accountOf, hasFailed, isEndedAsk, lastRun, pauseKey, pauseOf, runKey, stopOf } from "./lastrun.mjs";
import { nameOf } from "./names.mjs";
import { paintNow } from "./paint.mjs";
import { showReply } from "./reply.mjs";
import { codingTools, isForOthers, isMine, perRow, relay } from "./rows.mjs";
import { isAiming } from "./runguard.mjs";
import { sayType, showResult } from "./steer.mjs";
import { listed } from "./pairs.mjs";
import { onlyReports, placeKey } from "./wire.mjs";
import { age, capital, fleetName, joined, number, ownerOf, reasonWords } from "./words.mjs";

/** @import {Command} from "./commands.mjs" */
/** @import {Account} from "./lastrun.mjs" */
/** @import {Row} from "./wire.mjs" */

/**
 * @typedef {object} Run
 * @property {string} key
 * @property {Row} row its session when the run had ended
 * @property {Account} account
 * @property {Command[]} attempts this page's latest commands
 * @property {Account} [drawn]
 */

const maxRuns = 20;
const maxAttempts = 8;

const list = find("#run-list");
/** @type {Run[]} */
let shown = [];
/** Whether any run needs a look, even if its entry still waits for a lookup or for a finger to rest. */
export let hasRuns = false;

/** @param {HTMLElement} card */
const boxOf = (card) => /** @type {HTMLTextAreaElement} */ (find("textarea", card));

/** A subagent reports to its parent, and OpenTelemetry has no replies. A job that waits for a kept question has not finished. @param {Row} row */
function needsPerson(row) {
	const hasFinished = lastRun(row)?.outcome === "finished" && !keptOf(row).some(isLive);
	const isNews = hasFailed(row) || (hasFinished && !onlyReports(row.session));
	return isNews && !row.parent && !isCleared(row);
}

const endedAt = perRow((row) => Date.parse(row.last_run?.time ?? row.since) || 0);

/** @param {Row} row */
const mayBeStopped = (row) => lastRun(row)?.outcome === "cancelled" || isEndedAsk(row);

/** Reports whether the user's session is paused, or may be stopped. Only its events say by whom. @param {Row} row */
function isInterrupted(row) {
	if (isForOthers(row)) return false;
	return row.paused || (mayBeStopped(row) && !row.parent && !isCleared(row));
}

/** @param {Row} row */
const isHeld = (row) => !!row.paused && !isForOthers(row);

/** @param {Row} row */
const entryKey = (row) => (isHeld(row) ? pauseKey(row) : runKey(row));

/** @param {Row} row */
function storyOf(row) {
	if (isHeld(row)) return pauseOf(row);
	return isEndedAsk(row) ? stopOf(row) : accountOf(row);
}

/** @param {Row} row */
function outcomeOf(row) {
	if (isHeld(row)) return "Paused";
	if (hasFailed(row)) return "Failed";
	return mayBeStopped(row) ? "Stopped" : "Finished";
}

/** Puts the user's own first. Among those, a day's good news must not bury the night's bad news. @param {Row} row */
function rank(row) {
	const whose = isMine(row) ? 0 : 1 + Number(isForOthers(row));
	const what = isHeld(row) ? 0 : 1 + Number(outcomeOf(row) === "Finished");
	return 3 * whose + what;
}

/** Returns the rows that may belong in the inbox, in order. */
function ranked() {
	return [...listed().values()].filter((row) => needsPerson(row) || isInterrupted(row))
		.map((row) => ({ row, rank: rank(row), time: endedAt(row) }))
		.sort((a, b) => a.rank - b.rank || b.time - a.time)
		.map(({ row }) => row);
}

/** Returns the interrupted rows in two lists, so that answered calls of `sluice ask` take no lookups from stopped runs. @param {Row[]} all */
function interruptions(all) {
	const interrupted = all.filter(isInterrupted);
	return [interrupted.filter(isEndedAsk), interrupted.filter((row) => !isEndedAsk(row))];
}

/** Returns the rows that belong in the inbox, in order. */
function candidates() {
	const all = ranked();
	const byTeammates = interruptions(all).flatMap((rows) => rows.slice(0, maxRuns)).filter((row) => storyOf(row)?.by);
	// A pause that is the user's own leaves the run before it in the inbox.
	return all.filter((row) => byTeammates.includes(row) || needsPerson(row))
		.map((row) => (!row.paused || byTeammates.includes(row) ? row : { ...row, paused: false }));
}

/** A run appears only with its account, so that its card does not grow. One with a draft stays, until a later one of its session takes that over. @param {Row[]} newest */
function arrange(newest) {
	const earlier = new Map(shown.map((run) => [run.key, run]));
	const ready = newest.flatMap((row) => {
		const account = storyOf(row);
		return account ? [{ key: entryKey(row), row, account }] : [];
	});
	for (const card of children(list)) {
		const run = earlier.get(card.dataset.key ?? "");
		if (run) showInstruction(boxOf(card), run.row); // the session's page may have changed it
	}
	const drafts = children(list).filter((card) => boxOf(card).value);
	if (isAiming() || drafts.some((card) => card.contains(document.activeElement))) return;
	const next = ready.map((run) => Object.assign(earlier.get(run.key) ?? { attempts: [] }, run));
	shown.forEach((run, i) => {
		const hasEntry = next.some(({ row }) => placeKey(row) === placeKey(run.row));
		if (!hasEntry && drafts.some((card) => card.dataset.key === run.key)) next.splice(i, 0, run);
	});
	shown = next;
}

export function showRuns() {
	const all = candidates();
	hasRuns = all.length > 0;
	const hadFocus = list.contains(document.activeElement);
	const sessions = listed();
	arrange(all.slice(0, maxRuns));
	renderList(list, "run", shown, (run) => run.key, (card, run) => showRun(card, run, sessions.get(placeKey(run.row))));
	find("#runs").hidden = shown.length === 0;
	setText(find("#runs-count"), all.length > maxRuns ? `${maxRuns} of ${number(all.length)}` : "");
	if (hadFocus && !list.contains(document.activeElement)) find(shown.length ? "#runs-title" : "#inbox-title").focus({ preventScroll: true });
}

/** Says why a run has no reply or cause to show. @param {Run} run */
function lackOf({ row, account: { lack } }) {
	if (!lack) return "";
	if (hasFailed(row)) return capital(reasonWords(row.last_run?.reason)) || (lack === "unread" ? "The cause could not be read." : "The cause was not reported.");
	if (lack === "unread") return "The reply could not be read. Open the session to try again.";
	if (lack === "gone") return "The relay no longer holds the reply.";
	return lack === "empty" ? "The run ended without a reply." : "The reply was not captured, or this token may not read it.";
}

/** @param {HTMLElement} card @param {Run} run @param {Row | undefined} current its session now */
function showRun(card, run, current) {
	const { row, account } = run;
	const name = nameOf(current ?? row);
	const outcome = outcomeOf(row);
	const ago = age(account.time ?? row.last_run?.time ?? "");
	if (run.drawn !== account) {
		run.drawn = account;
		card.dataset.run = row.session;
		card.classList.toggle("failed", outcome === "Failed");
		card.classList.toggle("interrupted", !!account.by);
		setText(find(".by", card), account.by ? `${outcome} ${account.by}.${account.key ? ` Key: ${account.key}` : ""}` : "");
		find(".clear", card).hidden = isHeld(row);
		find("h4 a", card).setAttribute("href", addressOf(row));
		showReply(find(".said", card), account.reply ?? "");
		setText(find(".lack", card), lackOf(run));
		find(".remedy", card).hidden = account.lack !== "withheld" || hasFailed(row) || !codingTools.has(row.agent) || isForOthers(row);
		setText(find(".remedy code", card), `sluice adapter install ${row.agent} --capture redacted`);
		find(".clear", card).onclick = () => clearRuns([run.key]);
	}
	card.ariaLabel = visible(`${outcome}: ${name}`);
	setText(find("h4 a", card), name);
	setText(find(".how-ended", card), outcome);
	setText(find("time", card), ago && `${ago} ago`);
	setText(find(".who", card), joined(row.project, fleetName(row.fleet), ownerOf(row)));
	showBox(card, run, isHeld(row) ? undefined : sayType(current));
	showResult(find(".result", card), row, run.attempts, current);
	const resume = /** @type {HTMLButtonElement} */ (find(".resume", card));
	resume.hidden = !isHeld(row) || !relay.mayControl || !current?.commands?.includes("control.resume");
	resume.disabled = !relay.live || !current?.paused;
	resume.onclick = () => attempt(run, newCommand("control.resume", { session: row.session }));
}

/** @param {Run} run @param {Command} next */
function attempt(run, next) {
	run.attempts = [...run.attempts, next].slice(-maxAttempts);
	sendCommand(next);
}

/** @param {HTMLElement} card @param {Run} run @param {string | undefined} say the command's type, if it is allowed */
function showBox(card, run, say) {
	const [form, box] = [find("form", card), boxOf(card)];
	showInstruction(box, run.row);
	form.hidden = !say && !box.value;
	/** @type {HTMLButtonElement} */ (find("button", form)).disabled = !say || !relay.live;
	form.onsubmit = (event) => {
		event.preventDefault();
		if (say && box.value.trim()) attempt(run, takeInstruction(box, run.row, say));
	};
}

/** @param {string[]} keys */
function clearRuns(keys) {
	clear(keys, [...listed().values()].map(runKey));
	shown = shown.filter((run) => !keys.includes(run.key));
	paintNow();
}

// It clears the earlier runs too, but none that is still to appear, and no pause.
find("#runs-clear").onclick = () => {
	const earlier = candidates().slice(maxRuns);
	const unread = interruptions(ranked()).flatMap((rows) => rows.slice(maxRuns)); // they would take the place of the stopped runs on show
	clearRuns([...shown.map((run) => run.row), ...earlier, ...unread].filter((row) => !isHeld(row)).map(runKey).reverse());
};
