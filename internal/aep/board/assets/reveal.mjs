// Shows an agent's text line by line, with every invisible character spelled
// out and marked, so that a command cannot look like another.

import { byIndex, renderList } from "./dom.mjs";

// All but the plain space. U+2800 is a blank that Unicode counts as a symbol.
const invisible = /((?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800])/u;
// Hyphens and the character after them. A longer run is split, because it might not fit a line.
const hyphenated = /(\p{Pd}{1,3}[^ \t\n]?)/u;

/** @param {string} className @param {(Node | string)[]} content */
function span(className, content) {
	const made = Object.assign(document.createElement("span"), { className });
	made.append(...content);
	return made;
}

/** @param {string} character */
function escaped(character) {
	const hex = (character.codePointAt(0) ?? 0).toString(16).padStart(4, "0");
	return hex.length > 4 ? `\\u{${hex}}` : `\\u${hex}`;
}

/** Returns a text as nodes, with even its tabs spelled out. @param {string} text */
const escapeAll = (text) => text.split(invisible).map((piece, i) => (i % 2 ? span("escape", [escaped(piece)]) : piece)).filter(Boolean);

/**
 * Returns a text in which no line ends between a hyphen and the next character, where "-" and "mtime"
 * would read as two arguments. It adds no character, so a copy is exact (R4381).
 * @param {string} text @param {(text: string) => (Node | string)[]} show
 */
export function keepingHyphens(text, show) {
	const nodes = document.createDocumentFragment();
	const pieces = text.split(hyphenated); // the odd ones begin with a hyphen
	for (const [i, piece] of pieces.entries()) {
		if (i % 2) nodes.append(span("unbroken", show(piece)));
		else if (piece) for (const node of show(piece)) nodes.append(node);
		// A row of unbroken spans must still wrap, or its end would be out of sight.
		else if (i > 0 && i < pieces.length - 1) nodes.append(document.createElement("wbr"));
	}
	return nodes;
}

/** @param {HTMLElement} element @param {string} text */
export function reveal(element, text) {
	const lines = text ? text.split("\n") : [];
	element.hidden = !text;
	element.classList.toggle("lines", lines.length > 1);
	renderList(element, "line", lines, byIndex, (line, content, n) => {
		line.dataset.number = String(n + 1);
		line.replaceChildren(keepingHyphens(content, escapeAll), n < lines.length - 1 ? "\n" : "");
	});
}

/**
 * Returns a text as nodes, for documents and diffs. Line breaks stay, and a tab,
 * which indents much code, keeps its width and gets a faint mark.
 * @param {string} text @returns {(Node | string)[]}
 */
export function spelledOut(text) {
	return text.split(invisible).map((piece, i) => {
		if (i % 2 === 0 || piece === "\n") return piece;
		return piece === "\t" ? span("tab", [piece]) : span("escape", [escaped(piece)]);
	}).filter(Boolean);
}
