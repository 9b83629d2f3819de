// One session: its facts, its conversation and its controls.

import { linkTo, showEntries } from "./conversation.mjs";
import { byIndex, find, renderList, setText } from "./dom.mjs";
import { fold } from "./entries.mjs";
import { showState } from "./fleet.mjs";
import { keepingPlace } from "./following.mjs";
import { inOrder, load } from "./history.mjs";
import { accountOf, failureOf, hasFailed } from "./lastrun.mjs";
import { nameAt, nameOf } from "./names.mjs";
import { foldReported } from "./reported.mjs";
import { relay, rows, stateOf } from "./rows.mjs";
import { showSteering } from "./steer.mjs";
import { listed } from "./twins.mjs";
import { spending } from "./usage.mjs";
import { onlyReports, placeKey, text } from "./wire.mjs";
import { age, excerpt } from "./words.mjs";

/** @import {Entry} from "./entries.mjs" */
/** @import {History} from "./history.mjs" */
/** @import {AgentEvent, Place, Row} from "./wire.mjs" */

const longFact = 24; // characters that no longer fit two lines of a column

/** @type {AgentEvent[] | undefined} */
let drawn;
/** @type {Entry[]} */
let entries = [];

/** @param {History} past */
export function showSession(past) {
	const row = listed().get(placeKey(past.place)) ?? rows.get(placeKey(past.place));
	keepingPlace(() => {
		showConversation(past);
		showHeading(past, row);
	});
	showSteering(row, entries);
}

/** @param {History} past @param {Row | undefined} row */
function showHeading(past, row) {
	setText(find("#session-title"), row ? nameOf(row) : nameFrom(past.place, inOrder(past)));
	setText(find("#session-id"), past.place.session);
	setText(find("#session-failure"), row && hasFailed(row) ? failureOf(row, excerpt(accountOf(row)?.reply).replace(/\s+/g, " ") || undefined) : "");
	showState(find("#session-state"), row ? stateOf(row) : "not listed", row && age(row.since));
	showFacts(past.place, row);
}

/** @param {History} past */
function showConversation(past) {
	if (drawn !== inOrder(past)) {
		drawn = inOrder(past);
		entries = onlyReports(past.place.session) ? foldReported(drawn) : fold(drawn);
		showEntries(find("#entries"), entries, past.place);
	}
	setText(find("#timeline-note"), noteOf(past));

	const earlier = find("#earlier");
	const isOffered = past.error !== "" || (past.next !== undefined && !past.full);
	if (!isOffered && document.activeElement === earlier) find("#timeline-title").focus({ preventScroll: true });
	earlier.hidden = !isOffered;
	setText(earlier, past.error ? "Try again" : "Show earlier");
	earlier.onclick = () => past.loading || load(past.next);
}

/** Names a session that has no row. @param {Place} place @param {AgentEvent[]} events */
function nameFrom(place, events) {
	if (events.length === 0) return nameAt(place);
	const title = text(events.findLast(({ type }) => type === "x.sluice.session.titled")?.data?.title);
	const label = text(events.findLast(({ type }) => type === "session.started")?.data?.label);
	return nameOf({ session: place.session, agent: events[0].agent, started: events[0].time, title, label });
}

/** Says what became of a question that is not in the inbox. @param {History} past @param {string} id */
export function fateOf(past, id) {
	const asked = entries.flatMap((entry) => entry.asked ?? entry).findLast(({ kind, event }) => kind === "asked" && event.id === id);
	if (past.loading && !asked) return "";
	if (asked?.tone === "open") return "The linked question is further up, in the conversation.";
	return `The linked question is no longer open.${asked?.how ? ` ${asked.how}.` : ""}`;
}

/** @param {History} past */
function noteOf({ error, full, incomplete, loading, events }) {
	if (error) return `The events could not be read: ${error}`;
	if (full) return "For earlier events, run sluice timeline.";
	if (events.size) return incomplete ? "The relay no longer holds the earlier events." : "";
	return loading ? "Loading…" : "The relay holds no events of this session.";
}

/** @param {Place} place @param {Row | undefined} row */
function showFacts(place, row) {
	const { cost, tokens } = spending(row ? [row] : []);
	/** @type {Record<string, string | undefined>} */
	const links = { Parent: row?.parent, Telemetry: row?.twin };
	const named = (/** @type {string | undefined} */ session) => session && nameAt({ session, fleet: place.fleet });
	const facts = Object.entries({
		Project: row?.project, Fleet: relay.readsAllFleets && place.fleet, Owner: row?.owner, Person: !row?.owner && row?.person, Host: row?.host, Agent: row?.agent, Tool: row?.tool,
		Cost: cost, Tokens: tokens, Label: row && row.label !== nameOf(row) && row.label, Parent: named(links.Parent), Telemetry: named(links.Telemetry),
		History: row?.incomplete && "may lack events",
		Contact: row && row.state !== "ended" && (row.heard ? !row.connected && "takes no commands" : "not heard from"),
	}).filter(([, value]) => value);
	renderList(find("#facts"), "fact", facts, byIndex, (element, [name, value]) => {
		element.classList.toggle("long", String(value).length > longFact);
		setText(find("dt", element), name);
		setText(find("a", element), String(value));
		linkTo(find("a", element), place, links[name]);
	});
}
