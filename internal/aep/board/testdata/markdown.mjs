// Gives the Markdown reader random texts, and prints the first from which it loses more than marks.

import { readBlocks, readSpans, readTable } from "../assets/markdown.mjs";

const pieces = [
	"\n", "\n", "\n", "\n\n", " ", " ", "    ", "\t", "\r", "# ", "###", "- ", "* ", "+ ", "7. ", "12) ", "```", "````", "~~~", "`", "`", "**", " **", "** ", "*", "|", "> ",
	"\n|-|:-:|\n", "\\|",
	"a", "word", "é", "😀", "\u202e", "\u200b", "\u2028", "\u00a0", "\\", "_", "[a](b)", "![a](b)", "[a]: b", "<!--", "-->", "<b>", "&amp;", "src/**/*.go",
];

let state = Number(process.argv[2]);
/** @param {number} n */
function random(n) {
	state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
	return Math.floor((state / 2 ** 32) * n);
}

/** @param {string} text */
function shown(text) {
	return readBlocks(text).map((block) => {
		const isVerbatim = block.kind === "code" || block.kind === "table";
		return block.mark + (isVerbatim ? block.text : readSpans(block.text).map((span) => span.text).join(""));
	}).join("");
}

/** Reports whether what is shown is the text, in order, less some marks and blanks. @param {string} text */
function isKept(text) {
	const rest = [...shown(text)].reverse();
	for (const character of text) {
		if (character === rest.at(-1)) rest.pop();
		else if (!"#`~* \n".includes(character)) return false;
	}
	return rest.length === 0;
}

/** Reports whether each table has all the text of its rows, less their bars and blanks. @param {string} text */
function keepsCells(text) {
	const bare = (/** @type {string[]} */ lines) => lines.join("").replace(/[|\\\s]/g, "");
	return readBlocks(text).every((block) => {
		const table = readTable(block);
		return !table || bare(table.rows.flat()) === bare(block.text.split("\n").toSpliced(1, 1));
	});
}

const texts = Array.from({ length: 20_000 }, () => Array.from({ length: random(40) }, () => pieces[random(pieces.length)]).join(""));
const long = pieces.map((piece) => `${piece.repeat(48_000 / piece.length)}x`);
const verbatim = ["src/**/*.go and lib/**/*.go", "2**8 or 3**2", "#1 and ~/bin", "a ** b ** c", "one ` tick", "[a](b) <!-- c -->"];
console.log(JSON.stringify([...texts, ...long].find((text) => !isKept(text) || !keepsCells(text)) ?? verbatim.find((text) => shown(text) !== text) ?? ""));
