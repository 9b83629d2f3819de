// One session: its facts, its conversation and its controls.

import { addressOfRecords } from "./address.mjs";
import { linkTo, showChanges, showEntries } from "./conversation.mjs";
import { byIndex, find, renderList, setText } from "./dom.mjs";
import { earlierRow } from "./earlier.mjs";
import { foldOn, newFolding } from "./entries.mjs";
import { showState } from "./fleet.mjs";
import { keepingPlace } from "./following.mjs";
import { askForEarlier, beginsLate, inOrder, isShort, loadEarlier, retry } from "./history.mjs";
import { failureText, showHoles, unreadAfter } from "./holes.mjs";
import { askerOf, keptOf, untakenNote, withQuestions } from "./kept.mjs";
import { interleaved, isLinked, keptEntries, keptNote } from "./keptentries.mjs";
import { accountOf, failureOf, hasFailed, pauseOf } from "./lastrun.mjs";
import { nameAt, nameOf } from "./names.mjs";
import { paintNow } from "./paint.mjs";
import { markRepeats } from "./repeats.mjs";
import { foldReported } from "./reported.mjs";
import { relay, rows, stateOf } from "./rows.mjs";
import { showSteering } from "./steer.mjs";
import { listed } from "./pairs.mjs";
import { spending } from "./usage.mjs";
import { onlyReports, placeKey, text } from "./wire.mjs";
import { age, count, excerpt } from "./words.mjs";

/** @import {Entry} from "./entries.mjs" */
/** @import {History} from "./history.mjs" */
/** @import {AgentEvent, Place, Row} from "./wire.mjs" */

const longFact = 24; // characters that no longer fit two lines of a column

const debugSwitch = /** @type {HTMLInputElement} */ (find("#debug input"));

/** @type {AgentEvent[] | undefined} */
let drawn;
let drawnCount = 0;
let folding = newFolding(false);
/** @type {Entry[]} */
let entries = [];
/** @type {Entry[]} the kept questions that are drawn among them */
let kept = [];

/** @param {History} past */
export function showSession(past) {
	const own = rows.get(placeKey(past.place));
	const remembered = earlierRow(past.place);
	const row = own ? listed().get(placeKey(own)) ?? own : withQuestions(remembered, keptOf(past.place));
	keepingPlace(() => {
		showConversation(past);
		markRepeats(folding, kept, past.place);
		showHeading(past, row);
	});
	showSteering(past.place, own, inOrder(past), folding);
}

/** @param {History} past @param {Row | undefined} row */
function showHeading(past, row) {
	setText(find("#session-title"), row ? nameOf(row) : nameFrom(past.place, inOrder(past)));
	setText(find("#session-id"), past.place.session);
	setText(find("#session-failure"), row && hasFailed(row) ? failureOf(row, excerpt(accountOf(row)?.reply).replace(/\s+/g, " ") || undefined) : "");
	const state = row ? stateOf(row) : "not listed";
	const since = row && state === "paused" ? pauseOf(row)?.time : row?.since;
	showState(find("#session-state"), state, age(since ?? ""));
	showFacts(past.place, row);
}

/** Draws the events. Those that have come at the end cost the same on a page of any length (R3704). @param {History} past */
function showEvents(past) {
	const events = inOrder(past);
	const keptBefore = kept;
	kept = keptEntries(past.place);
	if (events === drawn && events.length === drawnCount && kept === keptBefore) return;
	const drawAll = () => showEntries(find("#entries"), interleaved(entries, kept), past.place);
	if (onlyReports(past.place.session)) {
		entries = foldReported(events, debugSwitch.checked);
		drawAll();
	} else if (events === drawn) {
		const before = entries.length;
		const changed = foldOn(folding, events.slice(drawnCount));
		if (kept.length + keptBefore.length > 0) drawAll();
		else showChanges(find("#entries"), entries, entries.length - before, changed, past.place);
	} else {
		folding = newFolding(debugSwitch.checked);
		foldOn(folding, events);
		entries = folding.entries;
		drawAll();
	}
	drawn = events;
	drawnCount = events.length;
}

/** @param {History} past */
function showConversation(past) {
	showEvents(past);
	showHoles(past, entries);
	find("#debug").hidden = past.debugEvents === 0;
	setText(find("#debug span"), `Show ${past.hasDroppedDebug ? "the latest " : ""}${count(past.debugEvents, "debug event")}`);
	const failure = unreadAfter(past) ? undefined : past.failure;
	setText(find("#timeline-note"), failure ? failureText(failure) : `${noteOf(past)} ${keptNote()}`.trim());
	find("#session-records").hidden = kept.length === 0 && !keptNote();
	find("#session-records").setAttribute("href", addressOfRecords(past.place));

	const earlier = find("#earlier");
	const isOffered = failure !== undefined || (past.next !== undefined && !past.full);
	if (!isOffered && document.activeElement === earlier) find("#timeline-title").focus({ preventScroll: true });
	earlier.hidden = !isOffered;
	setText(earlier, failure ? "Try again" : "Show earlier");
	earlier.onclick = failure ? retry : askForEarlier;
}

/** Names a session that has no row. @param {Place} place @param {AgentEvent[]} events */
function nameFrom(place, events) {
	if (events.length === 0) return nameAt(place);
	const title = text(events.findLast(({ type }) => type === "x.sluice.session.titled")?.data?.title);
	const label = text(events.findLast(({ type }) => type === "session.started")?.data?.label);
	return nameOf({ session: place.session, agent: events[0].agent, started: events[0].time, title, label });
}

/** Says what became of a question that is not in the inbox. @param {History} past @param {string} id */
export function linkedQuestionNote(past, id) {
	const asked = [...entries, ...kept].flatMap((entry) => entry.asked ?? entry).findLast(({ kind, event }) => kind === "asked" && isLinked(event, past.place.session, id));
	if (!asked && isShort(past) && !past.failure) loadEarlier();
	if ((past.loading || past.unread) && !asked) return "";
	if (asked?.tone === "open") return "The linked question is further up, in the conversation.";
	return `The linked question is no longer open.${asked?.how ? ` ${asked.how}.` : ""}`;
}

/** @param {History} past */
function noteOf(past) {
	const { full, incomplete, unread, events } = past;
	if (full) return "For earlier events, run sluice timeline.";
	if (past.wantsEarlier) return "Loading…";
	if (entries.length === 0 && past.debugEvents > 0) return "The events that have been read are debug events.";
	if (beginsLate(past)) return "Earlier events may be missing.";
	if (events.size) return incomplete ? "The relay no longer holds the earlier events." : "";
	if (unread) return "Loading…";
	return kept.length > 0 ? "" : "The relay holds no events of this session.";
}

/** @param {Place} place @param {Row | undefined} row */
function showFacts(place, row) {
	const { cost, tokens } = spending(row ? [row] : []);
	const asker = row && askerOf(row);
	/** @type {Record<string, string | undefined>} */
	const links = { Parent: asker ? undefined : row?.parent, "Asked in": asker, Telemetry: row?.otelSession };
	const named = (/** @type {string | undefined} */ session) => session && nameAt({ session, fleet: place.fleet });
	const facts = Object.entries({
		Project: row?.project, Fleet: relay.readsAllFleets && place.fleet, Owner: row?.owner, Person: !row?.owner && row?.person, Host: row?.host, Agent: row?.agent, Tool: row?.tool,
		Cost: cost, Tokens: tokens, Label: row && row.label !== nameOf(row) && row.label, Parent: named(links.Parent), "Asked in": named(asker), Telemetry: named(links.Telemetry),
		History: row?.incomplete && "may lack events", "Kept question": untakenNote(place),
		Contact: row && row.state !== "ended" && (row.heard ? !row.connected && "takes no commands" : "not heard from"),
	}).filter(([, value]) => value);
	renderList(find("#facts"), "fact", facts, byIndex, (element, [name, value]) => {
		element.classList.toggle("long", String(value).length > longFact);
		setText(find("dt", element), name);
		setText(find("a", element), String(value));
		linkTo(find("a", element), place, links[name]);
	});
}

debugSwitch.onchange = () => {
	drawn = undefined;
	paintNow();
};
