// One session: its facts, its controls and its timeline.

import { addressOf } from "./address.mjs";
import { byIndex, find, renderList, setText } from "./dom.mjs";
import { fold } from "./entries.mjs";
import { showState } from "./fleet.mjs";
import { clock, format } from "./format.mjs";
import { inOrder, load } from "./history.mjs";
import { accountOf, failureOf, hasFailed } from "./lastrun.mjs";
import { nameAt, nameOf } from "./names.mjs";
import { showReply } from "./reply.mjs";
import { foldReported } from "./reported.mjs";
import { reveal } from "./reveal.mjs";
import { relay, rows, stateOf } from "./rows.mjs";
import { showSteering } from "./steer.mjs";
import { listed } from "./twins.mjs";
import { spending } from "./usage.mjs";
import { eventKey, onlyReports, placeKey, text } from "./wire.mjs";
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
	if (drawn !== inOrder(past)) {
		drawn = inOrder(past);
		entries = onlyReports(past.place.session) ? foldReported(drawn) : fold(drawn);
		renderList(find("#entries"), "entry", entries.toReversed(), ({ event }) => eventKey(event), (item, entry) => showEntry(item, entry, past.place));
	}
	setText(find("#session-title"), row ? nameOf(row) : nameFrom(past.place, drawn));
	setText(find("#session-id"), past.place.session);
	setText(find("#session-failure"), row && hasFailed(row) ? failureOf(row, excerpt(accountOf(row)?.reply).replace(/\s+/g, " ") || undefined) : "");
	showState(find("#session-state"), row ? stateOf(row) : "not listed", row && age(row.since));
	showFacts(past.place, row);
	showSteering(row, entries);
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
	const asked = entries.findLast(({ kind, event }) => kind === "asked" && event.id === id);
	if (past.loading && !asked) return "";
	if (asked?.tone === "open") return "The linked question is further down, on the timeline.";
	return `The linked question is no longer open.${asked?.how ? ` ${asked.how}.` : ""}`;
}

/** @param {History} past */
function noteOf({ error, full, incomplete, loading, events }) {
	if (error) return `The events could not be read: ${error}`;
	if (full) return "For earlier events, run sluice timeline.";
	if (events.size) return incomplete ? "The relay no longer holds the earlier events." : "";
	return loading ? "Loading…" : "The relay holds no events of this session.";
}

/** Sets the session that a link leads to, or makes it plain text. @param {HTMLElement} link @param {Place} place @param {string} [session] */
function linkTo(link, { fleet }, session) {
	if (session) link.setAttribute("href", addressOf({ session, fleet }));
	else link.removeAttribute("href");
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

/** @param {HTMLElement} item @param {Entry} entry @param {Place} place */
function showEntry(item, { event, kind, what, how = "", tone, detail, said = "", command = "", child }, place) {
	const time = Date.parse(event.time);
	item.className = `${kind} ${tone ?? ""}`;
	if (!item.dataset.built) {
		item.dataset.built = "true";
		showReply(find(".said", item), said);
		reveal(find(".command", item), command);
		setText(find("time", item), Number.isNaN(time) ? "" : clock(time));
		find("time", item).title = format(time, "time");
	}
	setText(find(".what", item), what);
	linkTo(find(".what", item), place, child === place.session ? undefined : child);
	setText(find(".how", item), how);
	setText(find(".detail", item), detail);
}
