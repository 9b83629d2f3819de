// The view of kept questions: the user's or everybody's for a period, newest first.

import { addressOf } from "./address.mjs";
import { byIndex, find, renderList, setText } from "./dom.mjs";
import { draftOf, setDraft } from "./drafts.mjs";
import { zone } from "./format.mjs";
import { paintNow } from "./paint.mjs";
import { maxRecords, newListing, readOn } from "./records.mjs";
import { answerOf, isLive, outcomeOf, roundsOf, timeOf, timesOf } from "./recordwords.mjs";
import { spelledOut } from "./reveal.mjs";
import { now, relay } from "./rows.mjs";
import { keyOf, placeKey } from "./wire.mjs";
import { askToWithdraw } from "./withdraw.mjs";
import { count, excerpt, fleetName, joined, number } from "./words.mjs";

/** @import {Approval, Listing} from "./records.mjs" */
/** @import {Place} from "./wire.mjs" */

const step = 50;
const day = 86_400_000;
// Even "any time" sends a selector, by which an older node is recognised.
const beginning = Date.UTC(2000, 0);

const controls = ["whose", "period", "first", "last", "search"].map((name) => /** @type {HTMLInputElement} */ (find(`#records-${name}`)));
const [whose, period, first, last, search] = controls;
const list = find("#record-list");
const choicesName = keyOf("records");

/** @type {{choice: string, listing: Listing} | undefined} */
let shown;
/** @type {string | undefined} the session whose questions were last on show, or "" for all */
let lastAsker;
let wanted = step;
/** @type {WeakMap<HTMLElement, Approval>} */
const drawn = new WeakMap();
/** @type {WeakMap<Approval, string>} */
const searchTexts = new WeakMap();

/** Takes note that a record may have changed. */
export function noteRecordChange() {
	if (shown) shown.listing.isBehind = true;
}

/** Drops the list. After a lost connection it is read anew, because the history may have been restored. */
export function forgetRecords() {
	shown = undefined;
}

/** Returns the selectors of the chosen period. Dates are the browser's, and the last one is included. @returns {Record<string, string>} */
function periodQuery() {
	const iso = (/** @type {number} */ time) => new Date(time).toISOString();
	if (period.value !== "dates") return { asked_since: iso(period.value ? now() - Number(period.value) * day : beginning) };
	const end = new Date(`${last.value}T00:00`);
	const before = end.setDate(end.getDate() + 1);
	return { asked_since: iso(Math.max(Date.parse(`${first.value}T00:00`) || 0, beginning)), ...(before && { asked_before: iso(Math.max(before, beginning)) }) };
}

/** Returns the listing for the address and the controls. @param {Place} asker */
function listingFor(asker) {
	const place = asker.session && placeKey(asker);
	if (place !== lastAsker) {
		lastAsker = place;
		period.value = place ? "" : "14"; // the default timeout
		search.value = "";
		const [chosenFor, ...values] = JSON.parse(draftOf(choicesName) || "[]");
		if (chosenFor === place) controls.forEach((control, i) => (control.value = values[i]));
	}
	const choice = keyOf(place, whose.value, period.value, first.value, last.value);
	if (shown?.choice === choice) return shown.listing;
	const query = periodQuery();
	if (whose.value) query.by = relay.name;
	if (asker.session) query.session = asker.session;
	if (asker.session && relay.readsAllFleets) query.fleet = asker.fleet ?? "default";
	shown = { choice, listing: newListing(query) };
	wanted = step;
	return shown.listing;
}

/** @param {Approval} approval */
function searchTextOf(approval) {
	const { prompt, key, session } = approval;
	const text = searchTexts.get(approval) ?? joined(prompt, key, session, outcomeOf(approval).words, answerOf(approval), ...roundsOf(approval)).toLowerCase();
	searchTexts.set(approval, text);
	return text;
}

/** @param {Listing} listing @param {number} matches */
function noteOf({ records, error, dueAt, isWhole, isCut, hasUnreadable }, matches) {
	if (error) return `The list ${records.length ? "is incomplete" : "could not be read"}: ${error}.${dueAt === Infinity ? "" : " Trying again…"}`;
	if (!isWhole) return records.length ? "Loading… The newest questions are still missing." : "Loading…";
	if (isCut) return `The list and the search have only the newest ${number(maxRecords)}. For the others, choose a shorter period.`;
	if (hasUnreadable) return "The list is incomplete: the relay could not read some records.";
	return matches ? "" : "No kept question matches.";
}

/** @param {Place} asker its session is "" for all */
export function showRecords(asker) {
	const listing = listingFor(asker);
	void readOn(listing);
	const terms = search.value.toLowerCase().split(/\s+/).filter(Boolean);
	const found = listing.records.filter((one) => terms.every((term) => searchTextOf(one).includes(term)));
	const hadFocus = list.contains(document.activeElement);
	renderList(list, "record", found.slice(0, wanted), (one) => keyOf(one.fleet, one.question_session), showRecord);
	if (hadFocus && !document.activeElement?.closest("#record-list :not([hidden])")) find("#records-title").focus({ preventScroll: true });
	whose.hidden = !relay.name; // plain tokens cannot be told apart
	find("#records-dates").hidden = period.value !== "dates";
	find("#records-asker").hidden = !asker.session;
	find("#records-asker a").setAttribute("href", addressOf(asker));
	setText(find("#records-asker a"), asker.session);
	setText(find("#records-count"), listing.isWhole ? joined(count(found.length, "question"), zone()) : "");
	setText(find("#records-note"), noteOf(listing, found.length));
	find("#records-retry").hidden = !listing.error;
	find("#records-more").hidden = found.length <= wanted;
}

/** @param {HTMLElement} entry @param {Approval} approval */
function showRecord(entry, approval) {
	const { session, key, prompt = "", question_session: own } = approval;
	const fleet = approval.fleet === "default" ? undefined : approval.fleet;
	const withdraw = find(".withdraw", entry);
	withdraw.hidden = !isLive(approval) || !relay.mayControl;
	withdraw.toggleAttribute("disabled", !relay.live);
	if (drawn.get(entry) === approval) return;
	drawn.set(entry, approval);
	withdraw.onclick = () => askToWithdraw(own, key, approval.state === "answered");
	const { words, tone } = outcomeOf(approval);
	const start = excerpt(prompt);
	entry.dataset.outcome = tone;
	find(".text", entry).replaceChildren(...spelledOut(start));
	find(".textless", entry).hidden = prompt !== "";
	find("details", entry).hidden = start === prompt;
	find("details p", entry).replaceChildren(...spelledOut(start === prompt ? "" : prompt));
	setText(find(".key", entry), key);
	setText(find("a", entry), joined(session, fleetName(fleet)));
	find("a", entry).setAttribute("href", addressOf({ session, fleet }));
	setText(find(".became", entry), words);
	find(".answer", entry).replaceChildren(...spelledOut(answerOf(approval)));
	renderList(find("ul", entry), "share", roundsOf(approval), byIndex, setText);
	renderList(find("dl", entry), "moment", timesOf(approval), byIndex, (element, { name, time }) => {
		setText(find("dt", element), name);
		setText(find("dd", element), timeOf(time));
	});
}

for (const control of controls) {
	control.oninput = () => {
		setDraft(choicesName, JSON.stringify([lastAsker, ...controls.map(({ value }) => value)]));
		paintNow();
	};
}
find("#records-retry").onclick = () => {
	forgetRecords();
	paintNow();
};
find("#records-more").onclick = () => {
	wanted += step;
	paintNow();
};
