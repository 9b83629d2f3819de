// Stop, pause and say, where the agent accepts them and the token may.

import "./composing.mjs";
import { newCommand, problemOf, sendCommand } from "./commands.mjs";
import { find, setText } from "./dom.mjs";
import { runToStop } from "./entries.mjs";
import { dropNote, isDrop, lookUpOutcomes, showInstruction, takeInstruction } from "./instructions.mjs";
import { repaint } from "./paint.mjs";
import { guardPresses } from "./pressguard.mjs";
import { codingTools, isForOthers, relay } from "./rows.mjs";
import { placeKey, remember } from "./wire.mjs";

/** @import {Command} from "./commands.mjs" */
/** @import {Entry} from "./entries.mjs" */
/** @import {AgentEvent, Place, Row} from "./wire.mjs" */

const effects = new Map([["control.cancel", "Stopped."], ["control.pause", "Paused."], ["control.resume", "Resumed."]]);
const openToAll = ["control.cancel", "control.pause"]; // whoever owns the session
const maxAttempts = 8;
const maxSessions = 64;
const message = /** @type {HTMLTextAreaElement} */ (find("#say-text"));
const stopGuard = guardPresses(find("#stop"));
const pauseGuard = guardPresses(find("#pause"));

let shown = ""; // the session that the controls belong to
/** @type {Map<string, Command[]>} each session's latest command, and those of its type just before it */
const attemptsBySession = new Map();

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
	const mayStop = accepted.includes("control.cancel") && (!!run || mayEnd);
	stopGuard.aim(key, run);
	pauseGuard.aim(key, row && toggle);
	showInstruction(message, place);
	const hasBox = say !== undefined || message.value !== ""; // what cannot be sent can still be copied
	if (!mayStop || run) offer("#ending", false);
	offer("#pause", accepted.includes(toggle));
	offer("#stop", mayStop);
	offer("#say", hasBox);
	offer("#steer", accepted.includes(toggle) || mayStop || hasBox);
	for (const button of find("#steer").querySelectorAll("button")) button.disabled = !relay.live || (!say && find("#say").contains(button));
	setText(find("#pause"), row?.paused ? "Resume" : "Pause");
	showResult(find("#steer-result"), place, attempts, row);
	if (!row) return;

	/** @param {Command} next */
	const attempt = (next) => {
		const alike = (attemptsBySession.get(key) ?? []).filter(({ event }) => event.type === next.event.type);
		remember(attemptsBySession, key, [...alike, next].slice(-maxAttempts), maxSessions);
		sendCommand(next);
		offer("#ending", false);
	};
	/** @param {string} type @param {object} [fields] */
	const command = (type, fields) => attempt(newCommand(type, { session: row.session, ...fields }));
	find("#pause").onclick = (click) => {
		if (!pauseGuard.isLate(click)) command(toggle);
	};
	find("#end").onclick = () => command("control.cancel", { data: { scope: "session" } });
	find("#stop").onclick = (click) => {
		if (stopGuard.isLate(click)) return;
		if (run) return command("control.cancel", { run, data: { scope: "run" } });
		offer("#ending", true);
		find("#end-cancel").focus();
	};
	find("#say").onsubmit = (event) => {
		event.preventDefault();
		if (say && message.value.trim()) attempt(takeInstruction(message, row, say));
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
