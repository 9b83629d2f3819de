// Shows a question's plan, diff and labels. All of them reach the page as text nodes.

import { readBlocks, readCodeSpans, readSpans, readTable } from "./markdown.mjs";
import { keepingHyphens, spelledOut } from "./reveal.mjs";

/** @import {Block, Span} from "./markdown.mjs" */

const maxIndent = 12; // spaces; deeper text would have no room on a phone

/** @param {string} tag @param {string} className @param {(Node | string)[]} content */
export function element(tag, className, content = []) {
	const made = document.createElement(tag);
	if (className) made.className = className;
	for (const part of content) made.append(part);
	return made;
}

/** @param {Span[]} spans */
export function marked(spans, show = spelledOut) {
	return spans.map(({ text, isCode, isStrong }) => element(isCode ? "code" : "span", isStrong ? "strong" : "", isCode ? [keepingHyphens(text, show)] : show(text)));
}

/** Returns a block as a table, if it is one. @param {Block} block */
export function tableElement(block, show = spelledOut) {
	const table = readTable(block);
	if (!table) return undefined;
	const rows = table.rows.map((cells, n) => element("tr", "", cells.map((text, i) =>
		element(n === 0 && text ? "th" : "td", table.areRight[i] ? "amount" : "", marked(readSpans(text), show)))));
	// It may scroll sideways, so the keyboard must reach it.
	return Object.assign(element("div", "table", [element("table", "", rows)]), { tabIndex: 0 });
}

/** @param {Block} block @param {string} headingTag */
function blockElement({ kind, text, depth, mark }, headingTag) {
	if (kind === "heading") return element(headingTag, `level${depth}`, marked(readSpans(text)));
	if (kind === "table") return element("pre", "", spelledOut(text));
	if (kind === "code") return element("pre", "", [element("small", "", spelledOut(mark)), ...spelledOut(text)]);
	const body = element("p", "", marked(readSpans(text)));
	const shown = kind === "item" ? element("li", "", [element("span", "mark", [mark.replace(/[-*]/, "•")]), body]) : body;
	shown.style.marginLeft = `${Math.min(depth, maxIndent) * 0.45}em`;
	return shown;
}

/** Shows a Markdown text as a document (R2151). @param {HTMLElement} parent @param {string} text */
export function showPlan(parent, text, headingTag = "h4") {
	parent.hidden = !text;
	parent.replaceChildren();
	for (const block of readBlocks(text)) {
		const isItem = block.kind === "item";
		if (isItem && !parent.lastElementChild?.matches("ul")) parent.append(element("ul", ""));
		(isItem ? parent.lastElementChild : parent)?.append(tableElement(block) ?? blockElement(block, headingTag));
	}
}

const lineKinds = new Map([["+", "added"], ["-", "removed"], ["@", "place"], ["*", "place"]]);

/** Shows a diff. Each line keeps its sign, so that nothing depends on colour (R2152). @param {HTMLElement} parent @param {string} text */
export function showDiff(parent, text) {
	const lines = text ? text.replace(/\n$/, "").split("\n") : [];
	if (lines[0] === "@@") lines.shift(); // it names no place, and separates nothing
	parent.hidden = !text;
	parent.replaceChildren();
	for (const line of lines) {
		const [sign] = /^[-+ ]?/.exec(line) ?? [""];
		parent.append(element("span", `line ${lineKinds.get(line[0]) ?? ""}`, [element("span", "sign", [sign]), ...spelledOut(`${line.slice(sign.length)}\n`)]));
	}
}

/**
 * Shows a label, with its description (R2150) and its preview (R3063) below it.
 * @param {HTMLElement} parent @param {{name: string, description: string, preview?: string, isWithheld?: boolean}} label
 */
export function showLabel(parent, { name, description, preview, isWithheld }) {
	parent.replaceChildren(element("span", "name", marked(readCodeSpans(name))));
	if (description) parent.append(" ", element("span", "description", marked(readCodeSpans(description))));
	if (isWithheld) parent.append(" ", element("em", "description", ["Its preview is not shown."]));
	// It may scroll, so the keyboard must reach it.
	if (preview) parent.append(" ", Object.assign(element("pre", "description preview", spelledOut(preview)), { tabIndex: 0, translate: false }));
}
