// An agent's reply, with its headings, lists, tables and code as text. A card shows
// a long one's end, where an agent asks what to do next, and the rest on request.

import { element, marked, tableElement } from "./content.mjs";
import { find } from "./dom.mjs";
import { visible } from "./format.mjs";
import { readBlocks, readSpans } from "./markdown.mjs";

/** @import {Block} from "./markdown.mjs" */

const tailLength = 400;
const tailLines = 7;
const minPart = 80; // characters
const maxWholeTable = 1000; // characters; a table that is cut loses its header
const maxIndent = 8; // spaces
/** @type {Block} */
const omission = { kind: "paragraph", text: "…", depth: 0, mark: "" };
/** @type {WeakMap<HTMLElement, Block[]>} the blocks that each element shows */
const drawn = new WeakMap();

/** Unlike a plan, a reply keeps the invisible parts of its emoji. @param {string} text */
const asIs = (text) => [text];

/** Drops the piece of a word or a character with which a text's end begins. @param {string} text @param {string} end */
function fromWord(text, end) {
	const isInWord = /\S/.test(text.charAt(text.length - end.length - 1));
	return isInWord ? end.replace(/^\S{0,30}\s|^\p{Surrogate}/u, "") : end;
}

/** Returns the last blocks that fit, after as much of the one before them as is worth showing. @param {Block[]} blocks @returns {Block[]} */
function tailOf(blocks) {
	let length = tailLength;
	let lines = tailLines;
	for (let i = blocks.length - 1; i >= 0; i--) {
		const { kind, text } = blocks[i];
		const hasRoom = length > 0 && lines > 0;
		const staysWhole = kind === "table" && text.length <= maxWholeTable;
		const fitting = staysWhole ? text : text.slice(-length).split("\n").slice(-lines).join("\n");
		const end = hasRoom ? fitting : "";
		if (end !== text) {
			const isWorthShowing = end.length >= minPart || i === blocks.length - 1;
			const part = isWorthShowing ? { ...blocks[i], text: `…${fromWord(text, end)}` } : omission;
			return [part, ...blocks.slice(i + 1)];
		}
		length -= text.length;
		lines -= text.split("\n").length;
	}
	return blocks;
}

/** @param {Block} block */
function blockElement({ kind, text, depth, mark }) {
	if (kind === "code" || kind === "table") return element("span", "said-code", [text]);
	const spans = marked(readSpans(text), asIs);
	const shown = element("span", `said-${kind}`, kind === "item" ? [element("span", "", [mark.replace(/[-*]/, "•")]), element("span", "", spans)] : spans);
	if (kind !== "heading") shown.style.marginLeft = `${Math.min(depth, maxIndent) * 0.45}em`;
	return shown;
}

/** @param {string} reply */
const blocksOf = (reply) => readBlocks(reply.trim().replaceAll("\t", "    ").split(/\r?\n/).map(visible).join("\n"));

/** @param {Block} a @param {Block} b */
const isSame = (a, b) => a.kind === b.kind && a.text === b.text && a.depth === b.depth && a.mark === b.mark;

/** Builds only the blocks that have changed, so a selection also survives while a reply grows. @param {HTMLElement} body @param {Block[]} blocks */
function showBlocks(body, blocks) {
	const shown = [...body.childNodes];
	const before = drawn.get(body) ?? [];
	drawn.set(body, blocks);
	for (const [i, block] of blocks.entries()) {
		if (i < before.length && isSame(before[i], block)) continue;
		const made = tableElement(block, asIs) ?? blockElement(block);
		if (i >= shown.length) body.append(made);
		else shown[i].replaceWith(made);
	}
	for (const node of shown.slice(blocks.length)) node.remove();
}

/** Fills an element of the class "said-text" with a whole reply. @param {HTMLElement} body @param {string} reply */
export const showText = (body, reply) => showBlocks(body, blocksOf(reply));

/** Fills an element of the class "said". @param {HTMLElement} parent @param {string} reply */
export function showReply(parent, reply) {
	const whole = blocksOf(reply);
	const tail = tailOf(whole);
	const body = find(".said-text", parent);
	const toggle = find("button", parent);
	/** @param {boolean} isWhole */
	const show = (isWhole) => {
		showBlocks(body, isWhole ? whole : tail);
		toggle.textContent = isWhole ? "Show only the end" : "Show the whole text";
		toggle.onclick = () => show(!isWhole);
	};
	parent.hidden = whole.length === 0;
	toggle.hidden = tail === whole;
	show(false);
}
