// Marks the places in a conversation at which events may be missing (R3701).

import { element } from "./content.mjs";
import { itemOf } from "./conversation.mjs";
import { find, setText } from "./dom.mjs";
import { byPosition, retry } from "./history.mjs";
import { placeItem, removeItem } from "./parts.mjs";

/** @import {Entry} from "./entries.mjs" */
/** @import {Failure, History} from "./history.mjs" */
/** @import {AgentEvent} from "./wire.mjs" */

/** @type {Map<AgentEvent, HTMLElement>} by the last event before the hole */
const marks = new Map();

/** @param {Failure} failure */
export const failureText = ({ reason, isTemporary }) => `The events could not be read: ${reason}.${isTemporary ? " Trying again…" : ""}`;

/** Returns the event after which a failed or unfinished read has left a hole. Any other failure is at the top. @param {History} past */
export const unreadAfter = ({ failure, isBridging, unread }) => (failure || isBridging || unread?.hasPlainPage ? unread?.after : undefined);

function newMark() {
	const button = element("button", "plain", ["Try again"]);
	button.onclick = retry;
	const mark = element("div", "hole", [element("p", "warning", [element("span", ""), button])]);
	mark.setAttribute("role", "listitem");
	return mark;
}

/** @param {History} past @param {Entry[]} entries as they are drawn */
export function showHoles(past, entries) {
	const unread = unreadAfter(past);
	const holes = new Set(unread ? [...past.lostAfter, unread] : past.lostAfter);
	for (const [after, mark] of marks) {
		if (holes.has(after)) continue;
		removeItem(mark);
		marks.delete(after);
	}
	for (const after of holes) {
		const mark = marks.get(after) ?? newMark();
		marks.set(after, mark);
		const failure = after === unread ? past.failure : undefined;
		const [words, button] = mark.querySelectorAll("span, button");
		const state = after === unread ? "Loading…" : "The relay no longer holds them.";
		setText(words, `Events may be missing here. ${failure ? failureText(failure) : state}`);
		button.toggleAttribute("hidden", !failure || failure.isTemporary);
		const last = entries.findLast(({ event }) => byPosition(event, after) <= 0);
		placeItem(find("#entries"), mark, last && itemOf(last));
	}
}
