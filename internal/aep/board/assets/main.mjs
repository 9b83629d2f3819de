// Starts the board, and hands each message from the relay to its module.

import { takeToken } from "./address.mjs";
import { noteEffect, noteRefusal, resendCommands } from "./commands.mjs";
import { readCredential } from "./credential.mjs";
import { forgetDrafts } from "./drafts.mjs";
import { load, noteEvent, past, subscribe, subscription } from "./history.mjs";
import { lookUpAllOutcomes, noteInstruction } from "./instructions.mjs";
import { forgetPause } from "./lastrun.mjs";
import { connect, disconnect, drop, send, succeeded } from "./link.mjs";
import { closeOutdated } from "./notices.mjs";
import { renewNotify } from "./notify.mjs";
import { drawHiddenPage, drawPage, markLost, navigate, outdatedText } from "./page.mjs";
import { onPaint, paintNow, repaint } from "./paint.mjs";
import { endingTypes, noteEnding } from "./questions.mjs";
import { forgetRecords, noteRecordChange } from "./recordlist.mjs";
import { beginSnapshot, endSnapshot, putRow, relay, removeRow, rows } from "./rows.mjs";
import { askForToken, endAccess, noteAccepted, onSignIn, showAccount } from "./signin.mjs";
import { endedBecause, placeToken, setToken, token } from "./token.mjs";
import { noteUsage, renewTotals } from "./totals.mjs";
import { isKept, placeKey, record } from "./wire.mjs";

/** @import {AgentEvent, Closing, Refusal, Row, Snapshot} from "./wire.mjs" */

// Rows come in a burst with each tick, and are drawn together.
const rowDelay = 200;
const questionDelay = 20;
const commandResults = ["control.accepted", "control.rejected", "x.sluice.instruction.delivered", "x.sluice.instruction.dropped"];

const resumedToken = token; // from an earlier visit

function opened() {
	// The same for every viewer, so the relay serves them as one group.
	send({ type: "subscribe", id: "answers", filter: { type: [...endingTypes, ...commandResults] } });
	send({ type: "watch", id: "rows" });
	if (past) subscribe();
	resendCommands();
}

/** @param {{type: string, id?: string}} message */
function received(message) {
	closeOutdated();
	switch (message.type) {
		case "hello": // only a grant has rights here (R642), and a grant has one fleet
			relay.readsAllFleets = !record(record(record(message).capabilities).experimental).may;
			return;
		case "snapshot":
			return beginSnapshot(/** @type {Snapshot} */ (message));
		case "snapshot.end":
			endSnapshot();
			succeeded();
			noteAccepted();
			renewNotify();
			closeOutdated();
			renewTotals();
			forgetPause();
			forgetRecords();
			lookUpAllOutcomes();
			return repaint();
		case "row": {
			const row = /** @type {Row & {type: string}} */ (message);
			const before = rows.get(placeKey(row));
			const isUrgent = row.open_questions !== before?.open_questions || row.conflicts?.length !== before?.conflicts?.length;
			if (JSON.stringify(row.usage) !== JSON.stringify(before?.usage)) noteUsage();
			if (!row.paused && before?.paused) forgetPause(row);
			if (isKept(row.session)) noteRecordChange();
			putRow(row);
			return repaint(isUrgent ? questionDelay : rowDelay);
		}
		case "row.removed":
			noteRecordChange(); // a deletion blanks records
			removeRow(/** @type {Row & {type: string}} */ (message));
			return repaint(rowDelay);
		case "subscribed":
			return message.id === subscription && load();
		case "shed": // it comes before any later event, so a new connection reads on from the last one
			return drop();
		case "closing": {
			const { reason, detail } = /** @type {Closing} */ (message);
			return reason === "unready" && drop(outdatedText(detail ?? reason));
		}
		case "error":
			return failed(/** @type {Refusal} */ (message));
	}
	if (!message.type.includes(".")) return;
	for (const note of [noteEffect, noteInstruction, noteEnding, noteEvent]) note(/** @type {AgentEvent} */ (message));
}

/** Shows the connection as lost, and returns what takes that back. */
function overdue() {
	const { live, outdated } = relay;
	markLost("");
	return () => {
		Object.assign(relay, { live, outdated });
		repaint();
	};
}

/** @param {Refusal} refusal */
function failed(refusal) {
	const reason = refusal.detail ?? refusal.code;
	if (refusal.cause) noteRefusal(refusal);
	else if (refusal.code !== "unauthorized") drop(`The relay refused to send the sessions: ${reason}.`);
	else if (refusal.id) refused(reason);
	// Otherwise the socket is about to close, and the link finds out whether the token is still valid.
}

/** @param {string} reason */
function refused(reason) {
	const hadAccess = relay.loaded || token === resumedToken;
	const problem = reason && `${hadAccess ? "Your access has ended. " : ""}The token was refused: ${reason}`;
	if (!relay.loaded) return signOut(problem);
	disconnect();
	endAccess(problem);
}

/** @param {string} problem */
function signOut(problem) {
	disconnect();
	relay.live = false;
	relay.outdated = "";
	askForToken(problem);
	paintNow();
}

function start() {
	// What another token has read must not stay in the page.
	if (relay.loaded) return location.reload();
	showAccount();
	repaint();
	void connect({ opened, received, overdue, lost: markLost, refused });
}

/** Takes a token from the address. A bad one signs nobody out. @returns {"new" | "bad" | "none"} */
function adoptToken() {
	const text = takeToken();
	if (!text) return "none";
	const given = readCredential(text);
	if (given.token === undefined) {
		if (token) return "none";
		signOut(given.problem);
		return "bad";
	}
	if (given.token === token) return "none";
	forgetDrafts();
	setToken(given.token);
	return "new";
}

/** Does what the worker asks: renews the device, or shows the place of a notification that was tapped. @param {MessageEvent} message */
function heardWorker({ data }) {
	const { place, renew } = record(data);
	if (renew && relay.live) renewNotify();
	if (typeof place !== "string") return;
	location.hash = place;
	if (token) navigate(); // the address may be the same
	else location.reload(); // another tab has signed in since
}

document.documentElement.dataset.started = ""; // for load.js
onPaint(drawPage, drawHiddenPage);
if (navigator.serviceWorker) navigator.serviceWorker.onmessage = heardWorker;
onSignIn(start);
addEventListener("hashchange", () => (adoptToken() === "new" ? location.reload() : navigate()));
document.addEventListener("visibilitychange", () => document.hidden || paintNow());
setInterval(() => document.hidden || repaint(), 1000); // ages, and closed cards
if (endedBecause !== undefined) history.replaceState(null, "");
const adopted = adoptToken();
placeToken();
navigate();
if (endedBecause !== undefined && adopted === "none") signOut(endedBecause);
else if (adopted !== "bad") start();
