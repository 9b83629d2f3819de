// A tool can report through an adapter and through OpenTelemetry at once. The page
// shows its two sessions as one, and counts their usage once (R1246), unless the
// OpenTelemetry session has another owner.

import { underAskers } from "./kept.mjs";
import { perChange, rows } from "./rows.mjs";
import { onlyReports, placeKey, reportedSuffix } from "./wire.mjs";

/** @import {Row, Usage} from "./wire.mjs" */

const maxPart = 2 ** 32 - 1;

/**
 * Returns the row of the paired OpenTelemetry session, and which part of that session the given row is: an ended session goes on as ID.2.
 * This repeats the relay's rule, which is in Go's package pairing (R2650).
 * @param {Row} row @param {Map<string, Row>} all @returns {[Row | undefined, number]}
 */
function otelRowOf({ session, fleet }, all) {
	const find = (/** @type {string} */ id) => all.get(placeKey({ session: id + reportedSuffix, fleet }));
	const exact = find(session);
	const [, id, number] = /^(.+)\.([1-9]\d*)$/s.exec(session) ?? [];
	const part = Number(number);
	return !exact && part >= 2 && part <= maxPart ? [find(id), part] : [exact, 1];
}

/** Returns the latest part's usage, with what OpenTelemetry reports beyond all parts. @param {Row} latest @param {Row[]} parts @param {Row} otel @returns {Usage} */
function usageOf({ usage: own = {} }, parts, { usage: reported = {} }) {
	/** @param {"input_tokens" | "output_tokens" | "cost"} name @param {Row[]} counted */
	const sum = (name, counted) => (own[name] ?? 0) + Math.max(counted.reduce((rest, { usage }) => rest - (usage?.[name] ?? 0), reported[name] ?? 0), 0);
	/** @param {string | undefined} currency */
	const isReported = (currency) => currency?.toUpperCase() === reported.currency?.toUpperCase();
	const currency = own.currency ?? reported.currency;
	const cost = isReported(currency) ? sum("cost", parts.filter(({ usage }) => isReported(usage?.currency))) : own.cost;
	return { input_tokens: sum("input_tokens", parts), output_tokens: sum("output_tokens", parts), cost, currency };
}

/** Returns the current rows to show, by placeKey. */
export const listed = perChange(() => underAskers(paired(rows)));

/** Returns the rows with each pair as one. @param {Map<string, Row>} all by placeKey @returns {Map<string, Row>} */
export function paired(all) {
	const reported = [...all.values()].filter((row) => onlyReports(row.session));
	if (reported.length === 0) return all;
	const ids = new Set(reported.map(({ session }) => session.slice(0, -reportedSuffix.length)));
	/** @type {Map<Row, {row: Row, part: number}[]>} */
	const byOTelRow = new Map();
	for (const row of all.values()) {
		const mayBePaired = ids.has(row.session) || row.session.includes("."); // saves making a key for most rows
		if (!mayBePaired) continue;
		const [otel, part] = otelRowOf(row, all);
		if (!otel || onlyReports(row.session) || (otel.owner && otel.owner !== row.owner)) continue;
		byOTelRow.set(otel, [...byOTelRow.get(otel) ?? [], { row, part }]);
	}
	const shown = new Map(all);
	for (const [otel, found] of byOTelRow) {
		const parts = found.sort((a, b) => b.part - a.part).map(({ row }) => row);
		shown.delete(placeKey(otel));
		shown.set(placeKey(parts[0]), { ...parts[0], usage: usageOf(parts[0], parts, otel), incomplete: parts[0].incomplete || otel.incomplete, otelSession: otel.session });
	}
	return shown;
}
