// Renders the tables. While the operator works in one, its rows and columns stay in place.

import { showActions } from "./actions.mjs";
import { byIndex, children, find, renderList, setText } from "./dom.mjs";
import { format } from "./format.mjs";

/** @import {Column, Row, Table} from "./api.mjs" */

const maxHeldRows = 200;

/** @param {Table[]} tables */
export function showTables(tables) {
	renderList(find("#tables"), "table", tables, (table) => table.id, showTable);
	renderList(find("#contents"), "link", tables, (table) => table.id, (link, table) => {
		link.setAttribute("href", `#table-${table.id}`);
		setText(link, table.title);
	});
}

/** @param {HTMLElement} section @param {Table} table */
function setUpTable(section, table) {
	section.dataset.table = table.id;
	section.id = `table-${table.id}`;
	const element = find("table", section);
	element.ariaLabel = table.title;
	// Not :hover, which stays on after a touch.
	element.onpointerenter = () => element.classList.add("pointed");
	element.onpointerleave = () => element.classList.remove("pointed");
	const expand = find(".expand", section);
	expand.onclick = () => {
		holdColumns(element, false);
		expand.ariaPressed = String(element.classList.toggle("open"));
	};
}

/** @param {HTMLElement} section @param {Table} table */
function showTable(section, table) {
	if (!section.id) setUpTable(section, table);
	const rows = table.rows ?? [];
	const columns = table.columns ?? [];
	const element = find("table", section);
	const selection = getSelection();
	const held = element.matches(".pointed, :has(:focus-visible)") || (selection?.type === "Range" && element.contains(selection.anchorNode));
	setText(find("h2", section), table.title);
	setText(find(".count", section), held ? "Not sorted while you use the table" : rowCount(rows.length, table.total));
	setText(find(".note", section), table.note ?? "");
	showActions(find(".buttons", section), table.actions);
	holdColumns(element, held);
	// One more column holds the buttons.
	renderList(find("thead tr", section), "column", [...columns, null], byIndex, (cell, column) => {
		setText(cell, column?.label ?? "");
		cell.className = cellClass(column);
	});
	showRows(find("tbody", section), columns, rows, held);
	find(".scroll", section).hidden = find(".expand", section).hidden = rows.length === 0 && !held;
}

/** @param {number} shown */
function rowCount(shown, total = 0) {
	if (total > shown) return `${shown} of ${format(total, "count")}`;
	return ["None", "1 row"][shown] ?? `${shown} rows`;
}

/** @param {Column | null} column */
function cellClass(column) {
	if (!column) return "actions";
	return column.unit === "text" || column.unit === "time" ? "text" : "number";
}

/**
 * Keeps the columns at their present widths while their values fit, or releases them.
 * @param {HTMLElement} table @param {boolean} held
 */
function holdColumns(table, held) {
	if (table.classList.contains("held") === held) return;
	const cells = children(find("thead tr", table));
	const widths = cells.map((cell) => (held ? `${cell.getBoundingClientRect().width}px` : ""));
	cells.forEach((cell, i) => cell.style.setProperty("width", widths[i]));
	table.classList.toggle("held", held);
}

/** @param {HTMLElement} body @param {Column[]} columns @param {Row[]} rows @param {boolean} held */
function showRows(body, columns, rows, held) {
	const current = new Map(rows.map((row) => [row.key, row]));
	const kept = held ? children(body).map((line) => line.dataset.key ?? "") : [];
	const keys = [...new Set([...kept, ...current.keys()])].slice(0, Math.max(maxHeldRows, rows.length));
	renderList(body, "row", keys, String, (line, key) => {
		const row = current.get(key);
		line.classList.toggle("gone", !row);
		for (const button of line.querySelectorAll("button")) button.disabled = !row;
		if (!row) return;
		renderList(line, "cell", [...columns, null], byIndex, (cell, column, i) => {
			cell.className = cellClass(column);
			if (!column) return showActions(cell, row.actions);
			const text = format(row.cells[i], column.unit);
			cell.dataset.column = column.id;
			cell.dataset.label = column.label;
			renderList(cell, "text", column.id === "examples" ? text.split("\n") : [text], byIndex, (part, value) => {
				setText(part, value);
				if (column.unit === "text") part.title = part.textContent ?? "";
			});
		});
	});
}
