// Stop, pause and say, where the agent accepts them and the token may.

import "./composing.mjs";
import { addresseesText } from "./addressees.mjs";
import { newCommand, problemOf, sendCommand } from "./commands.mjs";
import { find, setText } from "./dom.mjs";
import { currentRun, runToStop } from "./entries.mjs";
import { dropNote, isDrop, lookUpOutcomes, showInstruction, takeInstruction } from "./instructions.mjs";
import { keptOf } from "./kept.mjs";
import { paintNow } from "./paint.mjs";
import { guardPresses } from "./pressguard.mjs";
import { awaitsOthers, questions } from "./questions.mjs";
import { awaited, ceiling, codingTools, isForOthers, relay } from "./rows.mjs";
import { isKept, placeKey, remember } from "./wire.mjs";
import { withdraw } from "./withdraw.mjs";
import { count, number } from "./words.mjs";

/** @import {Command} from "./commands.mjs" */
/** @import {Folding} from "./entries.mjs" */
/** @import {AgentEvent, Place, Row} from "./wire.mjs" */

const effects = new Map([["control.cancel", "Stopped."], ["control.pause", "Paused."], ["control.resume", "Resumed."]]);
const openToAll = ["control.cancel", "control.pause"]; // whoever owns the session
const maxAttempts = 8;
const maxSessions = 64;
const message = /** @type {HTMLTextAreaElement} */ (find("#say-text"));
const stopGuard = guardPresses(find("#stop"));
const pauseGuard = guardPresses(find("#pause"));
const resumeGuard = guardPresses(find("#resume"));

let shown = ""; // the session that the controls belong to
/** @type {Map<string, Command[]>} each session's latest command, and those of its type just before it */
const attemptsBySession = new Map();
/** @type {Command[]} what the latest Stop has sent to the kept questions of the session on show */
let withdrawals = [];
/**
 * What Stop is asking the user to confirm. A question that comes later is no part of it.
 * stopsSession is a cancel for the whole session, where no run is open.
 * @type {{stopsSession: boolean, hasStoppedRun: boolean, kept: Set<string>} | undefined}
 */
let asking;

/** Reports whether a session is still as a command has left it. @param {AgentEvent} command @param {AgentEvent} outcome @param {Row | undefined} row */
function isInEffect({ type, run }, outcome, row) {
	if (type === "control.pause") return !!row?.paused;
	if (type === "control.resume") return !row?.paused;
	if (type !== "control.cancel") return true;
	if (row?.run) return row.run === run;
	const last = row?.last_run;
	if (!last || last.outcome === "cancelled") return true;
	return ((last.epoch ?? 0) - (outcome.epoch ?? 0) || (last.seq ?? 0) - (outcome.seq ?? 0)) <= 0;
}

/** Says what has become of the latest command, if there is one. @param {Command[]} tried oldest first @param {Row | undefined} row its session now */
function progressOf(tried, row) {
	const latest = tried.at(-1);
	if (!latest) return "";
	const { state, outcome, event } = latest;
	if (outcome && (isDrop(outcome) || !isInEffect(event, outcome, row))) return "";
	if (outcome?.data?.dialog === true) return "Stopped. Its terminal still shows a dialog; a Yes there runs that one call.";
	if (outcome) return effects.get(event.type) ?? "Delivered.";
	return problemOf(tried) || (state === "sending" ? "Sending…" : "Accepted. Waiting for the agent to act…");
}

/** Says what has become of the withdrawals. The relay accepts one only once it has taken effect. */
function showWithdrawals() {
	const problem = withdrawals.map((command) => problemOf([command])).find(Boolean);
	const done = withdrawals.filter(({ state }) => state === "accepted").length;
	const share = `${done < withdrawals.length ? `${number(done)} of ` : ""}${count(withdrawals.length, "kept question")}`;
	const isBusy = withdrawals.some(({ state }) => state === "sending");
	const result = isBusy ? "Withdrawing…" : `Withdrew ${share}. ${problem ?? ""}`.trim();
	setText(find("#withdrawal-result"), withdrawals.length > 0 ? result : "");
	find("#withdrawal-result").classList.toggle("error", problem !== undefined);
}

/** Says how many of some kept questions are other people's, or already allowed. No list of approvers names a plain token. @param {Row[]} kept */
function stakesOf(kept) {
	const forOthers = [...questions.values()].filter((one) => !one.closedAt && (awaitsOthers(one) || (!relay.name && addresseesText(one.event))));
	const theirs = new Set(forOthers.map(({ row }) => placeKey(row)));
	/** @param {(row: Row) => boolean} test @param {string} words */
	const part = (test, words) => {
		const n = kept.filter(test).length;
		return n > 0 ? ` ${number(n)} ${n === 1 ? "is" : "are"} ${words}.` : "";
	};
	// Under that ceiling, a question has no names, and an answered one has no asking session.
	const doubt = ceiling === "none" ? " Your token’s capture ceiling (none) hides who is asked, and may hide Allows, which then stay." : "";
	return part((row) => theirs.has(placeKey(row)), "for other people") + part((row) => !row.open_questions, "already allowed") + doubt;
}

/** Asks whether to end more than a run (R5082). @param {NonNullable<typeof asking>} asked @param {Row[]} kept @param {Row | undefined} row */
function wordEnding({ stopsSession, hasStoppedRun }, kept, row) {
	const all = count(kept.length, "kept question");
	const withdrawal = hasStoppedRun ? `Also withdraw this session’s ${all}?` : `Withdraw ${all}?`;
	const [action, label] = row?.ends_sessions === false ? [`Dismiss the session’s ${count(awaited(row), "question")}`, "Dismiss"] : ["End the whole session", "End session"];
	const question = stopsSession ? `No run is open. ${action}${kept.length > 0 ? `, and withdraw its ${all}` : ""}?` : withdrawal;
	setText(find("#ending p"), kept.length > 0 ? `${question}${stakesOf(kept)} No worker will get an answer.` : question);
	setText(find("#end"), stopsSession ? label : "Withdraw");
	setText(find("#end-cancel"), hasStoppedRun ? "Keep" : "Cancel");
}

/**
 * Says what has become of a session's latest command, and of an instruction that was dropped.
 * @param {HTMLElement} element @param {Place} place @param {Command[]} tried oldest first @param {Row | undefined} row the session now
 */
export function showResult(element, place, tried, row) {
	const dropped = dropNote(place);
	setText(element, `${progressOf(tried, row)} ${dropped}`.trim());
	element.classList.toggle("error", problemOf(tried) !== "" || dropped !== "");
}

/** Returns the commands that a session's agent takes now, if the token may send any. @param {Row | undefined} row */
const declaredBy = (row) => (relay.mayControl && row?.connected && row.state !== "ended" && row.commands) || [];

/** Returns the type of the command Say, if this token may send it to a session. @param {Row | undefined} row */
export const sayType = (row) => (isForOthers(row) ? undefined : declaredBy(row).find((type) => /^x\.[^.]+\.control\.instruct$/.test(type)));

/** @param {Command} command */
const isUnreportedPause = ({ event, state, outcome }) => event.type === "control.pause" && state === "accepted" && !outcome;

/** @param {string} selector @param {boolean} isShown */
function offer(selector, isShown) {
	const element = find(selector);
	if (!isShown && element.contains(document.activeElement)) find("#session-title").focus({ preventScroll: true });
	element.hidden = !isShown;
}

/** @param {Place} place @param {Row | undefined} row @param {AgentEvent[]} events @param {Folding} folding */
export function showSteering(place, row, events, { entries, hasPaused }) {
	const key = placeKey(place);
	if (key !== shown) {
		// The page gets no outcomes of a session that it has left, so only failures are worth a word on her return.
		const left = attemptsBySession.get(shown)?.at(-1);
		if (left?.state === "accepted") attemptsBySession.delete(shown);
		shown = key;
		withdrawals = [];
		asking = undefined;
		void lookUpOutcomes(place);
	}
	const attempts = attemptsBySession.get(key) ?? [];
	const declared = declaredBy(row);
	const accepted = isForOthers(row) ? declared.filter((type) => openToAll.includes(type)) : declared;
	setText(find("#steer-owner"), accepted.length < declared.length ? `This session belongs to ${row?.owner}. You may stop or pause it, but not resume, answer or instruct it.` : "");
	const toggle = row?.paused ? "control.resume" : "control.pause";
	const isCodingTool = codingTools.has(row?.agent ?? "");
	// A row shows only a pause that its agent has reported.
	const mayBePaused = !(isCodingTool || hasPaused) || attempts.some(isUnreportedPause);
	const offersBoth = mayBePaused && !row?.paused && accepted.includes("control.resume");
	const say = sayType(row);
	const run = row?.run ? currentRun(row.run, events) : runToStop(entries, isCodingTool);
	// The adapter cannot end a coding tool's session. Another agent that cannot may still give up a question (R2168).
	const mayEnd = !!row && row.state !== "idle" && !isCodingTool && (row.ends_sessions !== false || awaited(row) > 0);
	const isQuestion = isKept(place.session);
	const stopsAgent = !isQuestion && accepted.includes("control.cancel") && (!!run || mayEnd);
	const stopsRun = stopsAgent && !!run;
	const kept = (isQuestion && row ? [row] : keptOf(place)).filter((one) => declaredBy(one).includes("control.cancel"));
	const mayStop = stopsAgent || kept.length > 0;
	stopGuard.aim(key, run);
	pauseGuard.aim(key, row && toggle);
	resumeGuard.aim(key, row && String(offersBoth));
	showInstruction(message, place);
	const hasBox = say !== undefined || message.value !== ""; // what cannot be sent can still be copied
	const doomed = kept.filter(({ session }) => asking?.kept.has(session));
	if (asking?.stopsSession ? !stopsAgent || stopsRun : doomed.length === 0) asking = undefined;
	if (asking) wordEnding(asking, doomed, row);
	offer("#ending", asking !== undefined);
	offer("#pause", accepted.includes(toggle));
	offer("#resume", offersBoth);
	offer("#stop", mayStop);
	offer("#say", hasBox);
	offer("#steer", accepted.includes(toggle) || offersBoth || mayStop || hasBox);
	for (const button of find("#steer").querySelectorAll("button")) button.disabled = !relay.live || (!say && find("#say").contains(button));
	setText(find("#pause"), row?.paused ? "Resume" : "Pause");
	showResult(find("#steer-result"), place, attempts, row);
	showWithdrawals();

	/** @param {Command} next */
	const attempt = (next) => {
		const alike = (attemptsBySession.get(key) ?? []).filter(({ event }) => event.type === next.event.type);
		remember(attemptsBySession, key, [...alike, next].slice(-maxAttempts), maxSessions);
		sendCommand(next);
		asking = undefined;
	};
	/** @param {string} type @param {object} [fields] */
	const command = (type, fields) => attempt(newCommand(type, { session: place.session, ...fields }));
	find("#pause").onclick = (click) => {
		if (!pauseGuard.isLate(click)) command(toggle);
	};
	find("#resume").onclick = (click) => {
		if (!resumeGuard.isLate(click)) command("control.resume");
	};
	find("#end").onclick = (click) => {
		if (!asking || click.detail > 1) return; // it may have come up under a double tap on Stop
		withdrawals = withdraw(doomed.map(({ session }) => session));
		if (asking.stopsSession) command("control.cancel", { data: { scope: "session" } });
		asking = undefined;
		paintNow();
	};
	find("#stop").onclick = (click) => {
		if (stopGuard.isLate(click)) return;
		// The agent withdraws the kept questions for which that run waits. Only it knows which those are.
		if (stopsRun) command("control.cancel", { run, data: { scope: "run" } });
		asking = { stopsSession: stopsAgent && !stopsRun, hasStoppedRun: stopsRun, kept: new Set(kept.map(({ session }) => session)) };
		paintNow();
		if (asking) find("#end-cancel").focus();
	};
	find("#say").onsubmit = (event) => {
		event.preventDefault();
		if (row && say && message.value.trim()) attempt(takeInstruction(message, row, say));
	};
}

message.addEventListener("keydown", (pressed) => {
	if (pressed.key !== "Enter" || pressed.shiftKey) return;
	pressed.preventDefault();
	find("#say button").click(); // which does nothing while the button is disabled
});

find("#end-cancel").onclick = () => {
	find("#stop").focus();
	asking = undefined;
	paintNow();
};
