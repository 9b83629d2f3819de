// Keeps a session's page from showing an open question twice: in the conversation, and on the card below it (R4382).

import { inConflict } from "./consent.mjs";
import { itemOf } from "./conversation.mjs";
import { children, find } from "./dom.mjs";
import { shownUnder } from "./kept.mjs";
import { questions } from "./questions.mjs";
import { eventKey, keyOf, placeKey } from "./wire.mjs";

/** @import {Entry, Folding} from "./entries.mjs" */
/** @import {Place} from "./wire.mjs" */

const maxCards = 3; // among more, an entry without its text would not tell which card is its own, and some have none

/** @type {HTMLElement[]} */
let marked = [];

/** Marks the entries whose text a card shows. The style sheet hides that text. @param {Folding} folding @param {Entry[]} kept @param {Place} place */
export function markRepeats({ started, calls }, kept, place) {
	/** @type {HTMLElement[]} */
	const repeats = [];
	const open = [...questions.values()].filter(({ row, closedAt }) => !closedAt && [row, shownUnder(row)].some((one) => placeKey(one) === placeKey(place)));
	for (const question of open.length > maxCards ? [] : open) {
		const { row, event } = question;
		// The texts of a conflict stay in the conversation, where they can be compared.
		if (inConflict(question)) continue;
		const asked = placeKey(row) === placeKey(place) ? started.get(keyOf("question", event.id)) : kept.find((entry) => entry.event.session === row.session);
		if (asked?.tone !== "open" || asked.event.data?.prompt !== event.data?.prompt) continue;
		const call = calls.get(event.id);
		const item = itemOf(call ?? asked);
		if (!item) continue;
		// A call's own command stays in sight if the question names another.
		if (!call || call.command === asked.command) repeats.push(item);
		if (call) repeats.push(...children(find(".inner", item)).filter(({ dataset }) => dataset.key === eventKey(asked.event)));
	}
	for (const item of [...marked, ...repeats]) item.toggleAttribute("data-on-card", repeats.includes(item));
	marked = repeats;
}
