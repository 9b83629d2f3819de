// Leaves out the series and tables of surfaces that nobody has used in the last hour.

/** @import {Hour, Series, Table} from "./api.mjs" */

/** Returns the surface that a series may belong to: "sync" for "queue.sync" and "memory.sync_held". @param {Series} series */
const ownerOf = (series) => series.id.split(".")[1].split("_")[0];

/** An idle store also commits, so only a slow commit counts. @param {Series} series */
function showsUse({ id, values }) {
	if (id.startsWith("commit_time.")) return values.some((seconds) => seconds >= 1);
	return /^(events|deliveries|connections|queue)\./.test(id) && values.some(Boolean);
}

/** Returns the names of the unused surfaces. The first stays if all are unused. @param {Hour} hour */
export function unusedSurfaces({ series }) {
	const all = series.filter((s) => /^connections\.(?!all$)/.test(s.id)).map(ownerOf);
	const used = new Set(series.filter(showsUse).map((s) => (s.id === "events.refused" ? "aep" : ownerOf(s))));
	const unused = all.filter((name) => !used.has(name));
	return new Set(unused.length === all.length ? unused.slice(1) : unused);
}

/** @param {Hour} hour @param {Set<string>} unused @returns {Hour} */
export const usedSeries = (hour, unused) => ({ ...hour, series: hour.series.filter((s) => !unused.has(ownerOf(s))) });

/** A table with rows stays, since its store is in use. @param {Table[]} tables @param {Set<string>} unused */
export const usedTables = (tables, unused) => tables.filter((table) => table.rows?.length || !unused.has(table.surface ?? ""));
