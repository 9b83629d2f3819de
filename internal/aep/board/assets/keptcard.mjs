// What the card of a kept question has beyond any other (R5083).

import { find, setText } from "./dom.mjs";
import { format, visible } from "./format.mjs";
import { isLive } from "./kept.mjs";
import { endingOf } from "./questions.mjs";
import { relay } from "./rows.mjs";
import { isKept, text } from "./wire.mjs";
import { askToWithdraw } from "./withdraw.mjs";

/** @import {Question} from "./questions.mjs" */

const whyAgain = new Map([
	["set-aside", "An earlier Allow was set aside, because the person who gave it is no longer asked."],
	["revoked", "An earlier Allow was set aside, because the access of the person who gave it has ended."],
]);

/**
 * Reports whether a kept question has come without its text, so that only a Deny would count (R5022).
 * A lowered event does not tell its first level, but it has the prompt of R249.
 * @param {Question} question
 */
export function lacksText({ event: { session, agent, capture, data }, ceiling }) {
	if (!isKept(session)) return false;
	return !data || (ceiling !== "full" && capture === "metadata" && data.prompt === `${agent} requests ${text(data.kind)}`);
}

/** @param {HTMLElement} card @param {Question} question */
export function showKept(card, question) {
	const { event, row, ceiling } = question;
	if (!isKept(row.session)) return;
	card.classList.add("kept");
	const key = text(event.sluicekey);
	const deadline = Date.parse(text(event.data?.expires_at));
	setText(find(".terms code", card), visible(key));
	setText(find(".deadline", card), deadline ? `Expires ${format(deadline, "time")}` : "");
	setText(find(".set-aside", card), whyAgain.get(text(event.sluicereason)) ?? "");
	const isLowered = event.data || ceiling === "none";
	const lack = isLowered ? `Your token’s capture ceiling (${ceiling}) hides the text` : "The text has not been loaded";
	setText(find(".no-text", card), lacksText(question) ? `${lack}, so you cannot allow this.` : "");

	const { "attention.answered": answered, "attention.resolved": resolved, "attention.timeout": timeout } = endingOf(question);
	const withdraw = find(".withdraw", card);
	withdraw.hidden = !relay.mayControl;
	withdraw.toggleAttribute("disabled", !relay.live || !isLive(row) || !!(resolved ?? timeout));
	withdraw.onclick = () => askToWithdraw(row.session, key, answered !== undefined);
}
