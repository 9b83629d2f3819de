// Draws a session's entries. It touches only those that have changed, and builds
// an output or a diff only when it is unfolded (R2835).

import { addressOf } from "./address.mjs";
import { contentsOf } from "./calls.mjs";
import { element, showDiff, showPlan } from "./content.mjs";
import { create, find, renderList, setText } from "./dom.mjs";
import { clock, format } from "./format.mjs";
import { itemsIn, placeItem, removeItem } from "./parts.mjs";
import { showText } from "./reply.mjs";
import { reveal, spelledOut } from "./reveal.mjs";
import { relay } from "./rows.mjs";
import { eventKey, isKept, text as textOf } from "./wire.mjs";
import { askToWithdraw } from "./withdraw.mjs";
import { dayOf, excerpt } from "./words.mjs";

/** @import {Entry} from "./entries.mjs" */
/** @import {Place} from "./wire.mjs" */

/** @type {WeakMap<Entry, HTMLElement>} */
const items = new WeakMap();
/** @type {WeakMap<HTMLElement, HTMLElement>} by the item that begins the day */
const dayLines = new WeakMap();

/** Returns the element of an entry that has been drawn. @param {Entry} entry */
export const itemOf = (entry) => items.get(entry);

/** Sums up what other events can change in an entry. @param {Entry} entry @returns {string} */
const versionOf = ({ what, how, said, end, asked = [] }) => [what, how, said?.length, end?.id, ...asked.map(versionOf)].join("\n");

/** Sets the session that a link leads to, or makes it plain text. @param {HTMLElement} link @param {Place} place @param {string} [session] */
export function linkTo(link, { fleet }, session) {
	if (session) link.setAttribute("href", addressOf({ session, fleet }));
	else link.removeAttribute("href");
}

/** Draws all entries. It reuses their elements, so that focus and selections survive. @param {HTMLElement} parent @param {Entry[]} entries @param {Place} place */
export function showEntries(parent, entries, place) {
	const shown = itemsIn(parent);
	const unused = new Map(shown.map((item) => [item.dataset.key, item]));
	const wanted = entries.flatMap((entry, i) => {
		const key = eventKey(entry.event);
		const item = unused.get(key) ?? newItem(entry);
		unused.delete(key);
		updateEntry(item, entry, place);
		return withDayLine(item, entry, entries[i - 1]);
	});
	const kept = new Set(wanted);
	for (const item of shown) if (!kept.has(item)) removeItem(item);
	for (const [i, item] of wanted.entries()) placeItem(parent, item, wanted[i - 1]);
}

/**
 * Is showEntries for a list that has only grown and changed since it was drawn.
 * @param {HTMLElement} parent @param {Entry[]} entries @param {number} added @param {Set<Entry>} changed @param {Place} place
 */
export function showChanges(parent, entries, added, changed, place) {
	for (const entry of changed) {
		const item = items.get(entry);
		if (item) updateEntry(item, entry, place);
	}
	// New entries are at the end or near it.
	let start = entries.length;
	for (let found = 0; found < added; start--) if (!items.has(entries[start - 1])) found++;
	let followsNew = false; // then it may begin a day, or no longer do so
	for (let i = start; i < entries.length; i++) {
		const known = items.get(entries[i]);
		if (known && !followsNew) continue;
		followsNew = !known;
		const item = known ?? newItem(entries[i]);
		updateEntry(item, entries[i], place);
		const wanted = withDayLine(item, entries[i], entries[i - 1]);
		for (const [j, one] of wanted.entries()) placeItem(parent, one, wanted[j - 1] ?? items.get(entries[i - 1]));
	}
}

/** @param {Entry} entry */
const dateOf = ({ event }) => new Date(event.time).toDateString();

/** Returns an item, after a line with its day if it begins one (R2830). @param {HTMLElement} item @param {Entry} entry @param {Entry | undefined} previous */
function withDayLine(item, entry, previous) {
	const known = dayLines.get(item);
	if (previous && dateOf(previous) === dateOf(entry)) {
		if (known) removeItem(known);
		return [item];
	}
	const line = known ?? element("div", "day-line", [dayOf(entry.event.time)]);
	line.setAttribute("role", "listitem");
	dayLines.set(item, line);
	return [line, item];
}

/** @param {Entry} entry */
function newItem({ event }) {
	const item = create("entry");
	item.dataset.key = eventKey(event);
	return item;
}

/** @param {HTMLElement} item @param {Entry} entry @param {Place} place @param {Entry} [call] */
function updateEntry(item, entry, place, call) {
	if (!call) items.set(entry, item);
	const version = versionOf(entry);
	if (item.dataset.version === version) return;
	item.dataset.version = version;
	showEntry(item, entry, place, call);
}

/** @param {HTMLElement} item @param {Entry} entry @param {Place} place @param {Entry} [call] */
function showEntry(item, entry, place, call) {
	const { event, kind, what, how = "", tone = "", detail, said = "", child, outcome, asked = [] } = entry;
	const time = Date.parse(event.time);
	// A question repeats its call's command only if the two differ.
	const command = entry.command === call?.command ? "" : entry.command ?? "";
	item.className = `entry ${kind} ${tone}`;
	if (outcome) item.dataset.outcome = outcome;
	setText(find("time", item), Number.isNaN(time) ? "" : clock(time));
	find("time", item).title = format(time, "time");
	setText(find(".what", item), what);
	linkTo(find(".what", item), place, child === place.session ? undefined : child);
	setText(find(".how", item), how);
	setText(find(".detail", item), call && /^Permission requested: \S+$/.test(detail) ? "" : detail);
	reveal(find(".command", item), excerpt(command));
	showText(find(".said-text", item), said);
	renderList(find(".inner", item), "entry", asked, (one) => eventKey(one.event), (inner, one) => updateEntry(inner, one, place, entry));
	if (excerpt(command) !== command) offer(item, "Whole command", command, "command", reveal);
	if (call) return;
	if (kind === "asked" && isKept(event.session)) offerWithdrawal(item, entry);
	const { args, diff, plan, output, result, error } = contentsOf(entry);
	offer(item, "Arguments", args, "arguments", showPlain);
	offer(item, "Change", diff, "diff", showDiff);
	offer(item, "Plan", plan, "plan", (body, text) => showPlan(body, text, "h3"));
	offer(item, "Output", output === detail ? "" : output, "output", showPlain);
	offer(item, "Whole result", result, "whole-result", showPlain);
	offer(item, "Whole error", error, "whole-error", showPlain);
}

/** Gives a kept question's entry a button for as long as the question is live (R5082). @param {HTMLElement} item @param {Entry} entry */
function offerWithdrawal(item, { event, ending = {}, isOver }) {
	const button = /** @type {HTMLElement} */ (item.querySelector(".withdraw") ?? item.appendChild(element("button", "withdraw plain", ["Withdraw…"])));
	button.hidden = !relay.mayControl || !!(isOver || ending["attention.resolved"] || ending["attention.timeout"]);
	button.onclick = () => askToWithdraw(event.session ?? "", textOf(event.sluicekey), "attention.answered" in ending);
}

/** @param {HTMLElement} body @param {string} text */
const showPlain = (body, text) => body.append(element("span", "", spelledOut(text)));

/**
 * Lets an item unfold to a text, unless that is empty.
 * @param {HTMLElement} item @param {string} name @param {string} text @param {string} className
 * @param {(body: HTMLElement, text: string) => void} show
 */
function offer(item, name, text, className, show) {
	if (!text) return;
	const offered = item.querySelector(`:scope > [data-fold=${className}]`);
	const details = /** @type {HTMLDetailsElement} */ (offered ?? item.appendChild(element("details", "", [element("summary", "", [name])])));
	details.dataset.fold = className;
	details.ontoggle = () => {
		details.children[1]?.remove();
		if (!details.open) return;
		const body = element(className === "plan" ? "div" : "pre", className);
		body.translate = className === "plan";
		show(body, text);
		details.append(body);
	};
}
