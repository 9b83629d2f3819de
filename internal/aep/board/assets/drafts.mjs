// What the user has typed and not delivered, and her searches. They stay in this tab, also
// across a reload, and belong to one sign-in. An address would keep them in the browser's history.

import { signInID, stored, token } from "./token.mjs";
import { record, remember, text } from "./wire.mjs";

const key = `sluice-board-drafts:${location.pathname}`;
const maxDrafts = 200;
const unstoredMark = "!";

/** @type {Map<string, string> | undefined} the least recently changed first */
let drafts;
let owner = ""; // their token. A page that has used one loads anew for the next.

/** Reads the drafts at their first use, when the token is settled. */
function all() {
	if (drafts) return drafts;
	const { by, texts } = record(stored(() => JSON.parse(sessionStorage.getItem(key) ?? "")));
	if (by !== signInID()) forgetDrafts();
	owner = token;
	drafts = new Map(by === signInID() ? Object.entries(record(texts)).map(([name, value]) => [name, text(value)]) : []);
	return drafts;
}

/** Returns a name whose draft stays in memory. A browser may write its storage to the disk. @param {string} name */
export const unstored = (name) => unstoredMark + name;

/** @param {string} name */
export const draftOf = (name) => all().get(name) ?? "";

/** @param {string} name @param {string} value removes the draft if it is empty */
export function setDraft(name, value) {
	if (draftOf(name) === value || token !== owner) return;
	const texts = all();
	texts.delete(name);
	if (value) remember(texts, name, value, maxDrafts);
	// If the storage is full, an older copy must not return in place of this one.
	stored(() => sessionStorage.removeItem(key));
	const kept = [...texts].filter(([one]) => !one.startsWith(unstoredMark));
	if (kept.length) stored(() => sessionStorage.setItem(key, JSON.stringify({ by: signInID(), texts: Object.fromEntries(kept) })));
}

export function forgetDrafts() {
	drafts?.clear();
	stored(() => sessionStorage.removeItem(key));
}
