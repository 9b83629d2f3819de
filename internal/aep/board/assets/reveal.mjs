// Shows an agent's text line by line, with every invisible character spelled
// out and marked, so that a command cannot look like another.

import { byIndex, renderList } from "./dom.mjs";

// All but the plain space. U+2800 is a blank that Unicode counts as a symbol.
const invisible = /((?! )[\p{C}\p{Z}\p{Default_Ignorable_Code_Point}\u2800])/u;

/** @param {string} character */
function escaped(character) {
	const hex = (character.codePointAt(0) ?? 0).toString(16).padStart(4, "0");
	return hex.length > 4 ? `\\u{${hex}}` : `\\u${hex}`;
}

/** @param {HTMLElement} element @param {string} text */
export function reveal(element, text) {
	const lines = text ? text.split("\n") : [];
	element.hidden = !text;
	element.classList.toggle("lines", lines.length > 1);
	renderList(element, "line", lines, byIndex, (line, content, n) => {
		line.dataset.number = String(n + 1);
		const pieces = content.split(invisible); // the odd ones are the invisible characters
		if (n < lines.length - 1) pieces[pieces.length - 1] += "\n";
		renderList(line, "piece", pieces, byIndex, (span, piece, i) => {
			span.textContent = i % 2 ? escaped(piece) : piece;
			span.classList.toggle("escape", i % 2 === 1);
		});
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
		const isTab = piece === "\t";
		return Object.assign(document.createElement("span"), { className: isTab ? "tab" : "escape", textContent: isTab ? piece : escaped(piece) });
	}).filter(Boolean);
}
