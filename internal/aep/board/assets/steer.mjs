// Stop, pause and say, where the agent accepts them and the token may.

import { newCommand, problemOf, sendCommand } from "./commands.mjs";
import { find, setText } from "./dom.mjs";
import { runToStop } from "./entries.mjs";
import { repaint } from "./paint.mjs";
import { codingTools, isForOthers, relay } from "./rows.mjs";
import { aimStop, isLateStop } from "./stopguard.mjs";
import { placeKey, text } from "./wire.mjs";

/** @import {Command} from "./commands.mjs" */
/** @import {Entry} from "./entries.mjs" */
/** @import {Row} from "./wire.mjs" */

const effects = new Map([["control.cancel", "Stopped."], ["control.pause", "Paused."], ["control.resume", "Resumed."]]);
const openToAll = ["control.cancel", "control.pause"]; // whoever owns the session
const maxAttempts = 8;
const message = /** @type {HTMLInputElement} */ (find("#say-text"));
/** @type {WeakSet<Command>} refused messages that are back in the field */
const restored = new WeakSet();

let shown = ""; // the session that the controls belong to
/** @type {Command[]} the latest command, and those of its type just before it */
let attempts = [];

/** Says what has become of the latest command, if there is one. @param {Command[]} tried oldest first */
export function progressOf(tried) {
	const latest = tried.at(-1);
	if (!latest) return "";
	const { state, outcome, event } = latest;
	if (outcome?.type.endsWith(".instruction.dropped")) return `The message was dropped: ${text(outcome.data?.reason) || "no reason was given"}.`;
	if (outcome?.data?.dialog === true) return "Stopped. Its terminal still shows a dialog; a Yes there runs that one call.";
	if (outcome) return effects.get(event.type) ?? "Delivered.";
	return problemOf(tried) || (state === "sending" ? "Sending…" : "Accepted. Waiting for the agent to act…");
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

/** @param {Row | undefined} row @param {Entry[]} entries */
export function showSteering(row, entries) {
	const key = row ? placeKey(row) : "";
	if (key !== shown) {
		shown = key;
		attempts = [];
		message.value = "";
		offer("#ending", false);
	}
	const latest = attempts.at(-1);
	const declared = declaredBy(row);
	const accepted = isForOthers(row) ? declared.filter((type) => openToAll.includes(type)) : declared;
	setText(find("#steer-owner"), accepted.length < declared.length ? `This session belongs to ${row?.owner}. You may stop or pause it, but not resume, answer or instruct it.` : "");
	const toggle = row?.paused ? "control.resume" : "control.pause";
	const say = sayType(row);
	const run = row?.run ?? runToStop(entries, codingTools.has(row?.agent ?? ""));
	// The adapter cannot end a coding tool's session (R2168).
	const mayEnd = !!row && row.state !== "idle" && !codingTools.has(row.agent);
	const mayStop = accepted.includes("control.cancel") && (!!run || mayEnd);
	aimStop(key, run);
	if (!mayStop || run) offer("#ending", false);
	offer("#pause", accepted.includes(toggle));
	offer("#stop", mayStop);
	offer("#say", say !== undefined);
	offer("#steer", accepted.includes(toggle) || mayStop || say !== undefined);
	for (const button of find("#steer").querySelectorAll("button")) button.disabled = !relay.live;
	setText(find("#pause"), row?.paused ? "Resume" : "Pause");
	setText(find("#steer-result"), progressOf(attempts));
	find("#steer-result").classList.toggle("error", problemOf(attempts) !== "");
	if (!row) return;

	/** @param {string} type @param {object} [fields] */
	const command = (type, fields) => {
		const next = newCommand(type, { session: row.session, ...fields });
		attempts = [...attempts.filter(({ event }) => event.type === type), next].slice(-maxAttempts);
		sendCommand(next);
		offer("#ending", false);
	};
	find("#pause").onclick = () => command(toggle);
	find("#end").onclick = () => command("control.cancel", { data: { scope: "session" } });
	find("#stop").onclick = (click) => {
		if (isLateStop(click)) return;
		if (run) return command("control.cancel", { run, data: { scope: "run" } });
		offer("#ending", true);
		find("#end-cancel").focus();
	};
	find("#say").onsubmit = (event) => {
		event.preventDefault();
		if (say && message.value.trim()) command(say, { capture: "redacted", data: { text: message.value } });
		message.value = "";
	};
	if (latest?.state === "refused" && latest.event.type === say && !restored.has(latest)) {
		restored.add(latest);
		message.value ||= text(latest.event.data?.text);
	}
}

find("#end-cancel").onclick = () => {
	find("#stop").focus();
	offer("#ending", false);
	repaint();
};
