// An agent's reply. A long one shows its end, where an agent asks what to do next,
// and the rest on request.

import { find } from "./dom.mjs";
import { visible } from "./format.mjs";

const tailLength = 420;
const tailLines = 8;

/** Returns the end of a text, from the start of a line or else of a word. @param {string} whole */
function tailOf(whole) {
	const end = whole.slice(-tailLength);
	const lines = end.split("\n");
	if (end === whole && lines.length <= tailLines) return whole;
	const complete = lines.slice(end === whole ? 0 : 1).slice(-tailLines).join("\n").trim();
	return complete.length > tailLength / 4 ? `…\n${complete}` : `… ${lines.slice(-tailLines).join("\n").replace(/^\S{0,40}\s/, "")}`;
}

/** Fills an element of the class "said", once. @param {HTMLElement} element @param {string} reply */
export function showReply(element, reply) {
	const whole = reply.trim().replaceAll("\t", "    ").split(/\r?\n/).map(visible).join("\n");
	const tail = tailOf(whole);
	const [body, toggle] = [find(".said-text", element), find("button", element)];
	/** @param {boolean} isWhole */
	const show = (isWhole) => {
		body.textContent = isWhole ? whole : tail;
		toggle.textContent = isWhole ? "Show only the end" : "Show the whole text";
		toggle.onclick = () => show(!isWhole);
	};
	element.hidden = !whole;
	toggle.hidden = tail === whole;
	show(false);
}
