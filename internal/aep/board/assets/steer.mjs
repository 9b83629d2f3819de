// Stop, pause and say, where the agent accepts them and the token may.

import "./composing.mjs";
import { newCommand, problemOf, sendCommand } from "./commands.mjs";
import { find, setText } from "./dom.mjs";
import { runToStop } from "./entries.mjs";
import { dropNote, isDrop, lookUpOutcomes, showInstruction, takeInstruction } from "./instructions.mjs";
import { keptOf } from "./kept.mjs";
import { repaint } from "./paint.mjs";
import { guardPresses } from "./pressguard.mjs";
import { codingTools, isForOthers, relay } from "./rows.mjs";
import { isKept, placeKey, remember } from "./wire.mjs";
import { count } from "./words.mjs";

/** @import {Command} from "./commands.mjs" */
/** @import {Entry} from "./entries.mjs" */
/** @import {AgentEvent, Place, Row} from "./wire.mjs" */

const effects = new Map([["control.cancel", "Stopped."], ["control.pause", "Paused."], ["control.resume", "Resumed."]]);
const openToAll = ["control.cancel", "control.pause"]; // whoever owns the session
const maxAttempts = 8;
const maxSessions = 64;
const maxWithdrawals = 100; // at one press
const message = /** @type {HTMLTextAreaElement} */ (find("#say-text"));
const stopGuard = guardPresses(find("#stop"));
const pauseGuard = guardPresses(find("#pause"));

let shown = ""; // the session that the controls belong to
/** @type {Map<string, Command[]>} each session's latest command, and those of its type just before it */
const attemptsBySession = new Map();
/** @type {Command[]} what the latest Stop has sent to the kept questions of the session on show */
let withdrawals = [];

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
	const isDone = withdrawals.every(({ state }) => state === "accepted");
	const progress = isDone ? `Withdrew ${count(withdrawals.length, "kept question")}.` : "Withdrawing…";
	const result = problem ? `Withdrawing a kept question: ${problem}` : progress;
	setText(find("#withdrawal-result"), withdrawals.length > 0 ? result : "");
	find("#withdrawal-result").classList.toggle("error", problem !== undefined);
}

/** Stops the sessions of kept questions, which no command to the asking session reaches (R5082). @param {Row[]} kept */
function withdraw(kept) {
	withdrawals = kept.slice(0, maxWithdrawals).map(({ session }) => newCommand("control.cancel", { session, data: { scope: "session" } }));
	withdrawals.forEach(sendCommand);
}

/** Asks whether to go on with a Stop that ends no run. @param {boolean} endsSession @param {number} keptCount */
function wordEnding(endsSession, keptCount) {
	const questions = count(keptCount, "kept question");
	const also = keptCount > 0 ? `, and withdraw its ${questions}` : "";
	setText(find("#ending p"), endsSession ? `No run is open. End the whole session${also}?` : `Withdraw ${questions}? No worker will get an answer.`);
	setText(find("#end"), endsSession ? "End session" : "Withdraw");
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

/** @param {string} selector @param {boolean} isShown */
function offer(selector, isShown) {
	const element = find(selector);
	if (!isShown && element.contains(document.activeElement)) find("#session-title").focus({ preventScroll: true });
	element.hidden = !isShown;
}

/** @param {Place} place @param {Row | undefined} row @param {Entry[]} entries */
export function showSteering(place, row, entries) {
	const key = placeKey(place);
	if (key !== shown) {
		// The page gets no outcomes of a session that it has left, so only failures are worth a word on her return.
		const left = attemptsBySession.get(shown)?.at(-1);
		if (left?.state === "accepted") attemptsBySession.delete(shown);
		shown = key;
		withdrawals = [];
		void lookUpOutcomes(place);
		offer("#ending", false);
	}
	const attempts = attemptsBySession.get(key) ?? [];
	const declared = declaredBy(row);
	const accepted = isForOthers(row) ? declared.filter((type) => openToAll.includes(type)) : declared;
	setText(find("#steer-owner"), accepted.length < declared.length ? `This session belongs to ${row?.owner}. You may stop or pause it, but not resume, answer or instruct it.` : "");
	const toggle = row?.paused ? "control.resume" : "control.pause";
	const say = sayType(row);
	const run = row?.run ?? runToStop(entries, codingTools.has(row?.agent ?? ""));
	// The adapter cannot end a coding tool's session (R2168).
	const mayEnd = !!row && row.state !== "idle" && !codingTools.has(row.agent);
	const isQuestion = isKept(place.session);
	const stopsAgent = !isQuestion && accepted.includes("control.cancel") && (!!run || mayEnd);
	const stopsRun = stopsAgent && !!run;
	const kept = (isQuestion && row ? [row] : keptOf(place)).filter((one) => declaredBy(one).includes("control.cancel"));
	const mayStop = stopsAgent || kept.length > 0;
	stopGuard.aim(key, run);
	pauseGuard.aim(key, row && toggle);
	showInstruction(message, place);
	const hasBox = say !== undefined || message.value !== ""; // what cannot be sent can still be copied
	if (!mayStop || stopsRun) offer("#ending", false);
	wordEnding(stopsAgent, kept.length);
	offer("#pause", accepted.includes(toggle));
	offer("#stop", mayStop);
	offer("#say", hasBox);
	offer("#steer", accepted.includes(toggle) || mayStop || hasBox);
	for (const button of find("#steer").querySelectorAll("button")) button.disabled = !relay.live || (!say && find("#say").contains(button));
	setText(find("#pause"), row?.paused ? "Resume" : "Pause");
	showResult(find("#steer-result"), place, attempts, row);
	showWithdrawals();

	/** @param {Command} next */
	const attempt = (next) => {
		const alike = (attemptsBySession.get(key) ?? []).filter(({ event }) => event.type === next.event.type);
		remember(attemptsBySession, key, [...alike, next].slice(-maxAttempts), maxSessions);
		sendCommand(next);
		offer("#ending", false);
	};
	/** @param {string} type @param {object} [fields] */
	const command = (type, fields) => attempt(newCommand(type, { session: place.session, ...fields }));
	find("#pause").onclick = (click) => {
		if (!pauseGuard.isLate(click)) command(toggle);
	};
	/** @param {object} fields of the command to the agent */
	const stop = (fields) => {
		withdraw(kept);
		if (stopsAgent) command("control.cancel", fields);
		offer("#ending", false);
	};
	find("#end").onclick = () => stop({ data: { scope: "session" } });
	find("#stop").onclick = (click) => {
		if (stopGuard.isLate(click)) return;
		if (stopsRun) return stop({ run, data: { scope: "run" } });
		offer("#ending", true);
		find("#end-cancel").focus();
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
	offer("#ending", false);
	repaint();
};
