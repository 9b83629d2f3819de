// Reads the headings, lists, tables and code of a Markdown text (R2151). It drops only their
// marks. Links, images, HTML and comments stay as written, and so do a list's numbers.

/**
 * @typedef {object} Block
 * @property {"heading" | "item" | "paragraph" | "code" | "table"} kind
 * @property {string} text
 * @property {number} depth a heading's level, or the number of spaces before an item or paragraph
 * @property {string} mark an item's bullet or number, or what follows the fence that opens code
 */

/** @typedef {{text: string, isCode: boolean, isStrong: boolean}} Span */

const fence = /^ *(?:(`{3,})([^`]*)|(~{3,})([^~]*))$/;
const heading = /^ {0,3}(#{1,6}) +([^ ].*)$/s;
const item = /^( *)([-*+]|\d{1,9}[.)]) +([^ ].*)$/s;
const maxColumns = 8; // more have no room on a phone
const code = /(?<!`)`([^`\n]+)`(?!`)/;
// Stars within a word or a path, as in 2**8 and src/**/*.go, are text.
const strong = /(?<![^\s(])\*\*(?=[\p{L}\p{N}`])((?:[^*`\n]|`[^`\n]{1,200}`){1,200})(?<![\s/])\*\*(?![^\s.,:;!?)])/u;
const inline = new RegExp(`${code.source}|${strong.source}`, "u");

/** Returns the number of spaces that a line begins with. @param {string} line */
const indentOf = (line) => line.search(/[^ ]|$/);

/** @param {string} line @returns {Block} */
function readLine(line) {
	const [, hashes, title] = heading.exec(line) ?? [];
	if (title) return { kind: "heading", text: title, depth: hashes.length, mark: "" };
	const [, indent, mark, text] = item.exec(line) ?? [];
	if (text) return { kind: "item", text, depth: indent.length, mark };
	const depth = indentOf(line);
	return { kind: line[depth] === "|" ? "table" : "paragraph", text: line.slice(depth), depth, mark: "" };
}

/** Reads code up to its closing fence, or to the end. @param {RegExpExecArray} opening @param {Iterator<string>} lines @returns {Block} */
function readCode(opening, lines) {
	const marks = opening[1] ?? opening[3];
	const depth = indentOf(opening[0]);
	const body = [];
	for (let next = lines.next(); !next.done; next = lines.next()) {
		const [, closing] = /^ *(`+|~+) *$/.exec(next.value) ?? [];
		if (closing?.startsWith(marks)) break;
		body.push(next.value.slice(Math.min(depth, indentOf(next.value))));
	}
	return { kind: "code", text: body.join("\n"), depth, mark: opening[2] ?? opening[4] };
}

/** @param {string} text @returns {Block[]} */
export function readBlocks(text) {
	/** @type {Block[]} */
	const blocks = [];
	/** @type {Block | undefined} the block of the line before */
	let open;
	const lines = text.split("\n").values();
	for (const line of lines) {
		const opening = fence.exec(line);
		const block = opening ? readCode(opening, lines) : readLine(line);
		const goesOn = block.kind === "table" ? open?.kind === "table" : block.kind === "paragraph" && (open?.kind === "paragraph" || open?.kind === "item");
		if (block.kind === "paragraph" && !block.text) {
			open = undefined;
		} else if (open && goesOn) {
			open.text += `\n${block.text}`;
		} else {
			blocks.push(block);
			open = block;
		}
	}
	return blocks;
}

/** @param {string} line */
const cellsOf = (line) => line.trim().replace(/^\||(?<!\\)\|$/g, "").split(/(?<!\\)\|/).map((cell) => cell.trim().replaceAll("\\|", "|"));

/** Reads a block whose second line is a table's rule (R2837). A row keeps the cells that the header lacks. @param {Block} block */
export function readTable({ kind, text }) {
	if (kind !== "table" && kind !== "paragraph") return undefined;
	const [header, rule = "", ...body] = text.split("\n");
	const marks = cellsOf(rule);
	if (!rule.includes("|") || !marks.every((mark) => /^:?-+:?$/.test(mark))) return undefined;
	const rows = [header, ...body].map(cellsOf);
	const areRight = marks.map((mark) => /^-+:$/.test(mark));
	return rows.some((row) => row.length > maxColumns) ? undefined : { rows, areRight };
}

/** Splits a text at what backticks enclose. @param {string} text @returns {Span[]} */
export const readCodeSpans = (text, isStrong = false) => text.split(code).map((piece, i) => ({ text: piece, isCode: i % 2 === 1, isStrong })).filter((span) => span.text);

/** Splits a block's text at its code and its bold words. @param {string} text @returns {Span[]} */
export function readSpans(text) {
	// split returns plain text and the two groups in turn.
	return text.split(inline).flatMap((piece, i) => {
		if (!piece) return [];
		return i % 3 === 2 ? readCodeSpans(piece, true) : [{ text: piece, isCode: i % 3 === 1, isStrong: false }];
	});
}
