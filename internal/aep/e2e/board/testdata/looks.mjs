// Checks of how the board looks, for the scenarios of other files.
import assert from "node:assert/strict";

/** @import {Locator} from "./tab.mjs" */

/** Returns the size and the weight of an element's font. @param {Locator} target */
const fontOf = (target) => target.evaluate((element) => {
	const { fontSize, fontWeight } = getComputedStyle(element);
	return { size: parseFloat(fontSize), weight: Number(fontWeight) };
});

/** Checks that a card's question is larger and bolder than its names and the agent's words. @param {Locator} card @param {string} question its selector */
export async function checkQuestionLeads(card, question = ".ask") {
	const lead = await fontOf(card.locator(question));
	for (const other of await card.locator(".heading a, .task, .who, .says, .last-words *").all()) {
		const { size, weight } = await fontOf(other);
		assert(size < lead.size && weight < lead.weight, `“${await other.textContent()}” is as strong as the question`);
	}
}

/**
 * Checks that a command fits, that no line of it ends in the hyphen of a word, and that a copy is exact.
 * @param {Locator} target @param {string} command
 */
export async function checkCommandWraps(target, command) {
	const found = await target.evaluate((element) => {
		const range = document.createRange();
		const texts = document.createTreeWalker(element, NodeFilter.SHOW_TEXT);
		let shown = "";
		let lineTop = Infinity;
		for (let node = texts.nextNode(); node; node = texts.nextNode()) {
			for (const [i, character] of (node.textContent ?? "").split("").entries()) {
				range.setStart(node, i);
				range.setEnd(node, i + 1);
				const { top } = range.getBoundingClientRect();
				shown += top > lineTop ? `\n${character}` : character;
				lineTop = top;
			}
		}
		getSelection()?.selectAllChildren(element);
		const copy = String(getSelection());
		getSelection()?.removeAllRanges();
		return { shown, copy, fits: element.scrollWidth <= element.clientWidth };
	});
	assert(found.fits, `the command is clipped:\n${found.shown}`);
	assert.match(found.shown, /\n/);
	assert.doesNotMatch(found.shown, /-\n/);
	assert.equal(found.copy, command);
}
