// Tests the parts of the page that need no browser.

import assert from "node:assert/strict";
import { test } from "node:test";
import { format, visible } from "../assets/format.mjs";
import { healthTiles } from "../assets/health.mjs";
import { emptyHour, hourLength, merge, sampleAt, usage } from "../assets/hour.mjs";
import { axisTop, lineOf, peaks } from "../assets/plot.mjs";
import { unusedSurfaces, usedSeries, usedTables } from "../assets/unused.mjs";

/** Returns an hour whose values equal its times. @param {number[]} times */
function hourOf(times, ids = ["a"]) {
	const series = ids.map((id) => ({ id, plot: "p", label: id, unit: "count", bound: 10, values: times }));
	return { ...emptyHour(), now: Math.max(...times), times, series };
}

test("merging drops expired samples and aligns a new series", () => {
	const now = hourLength + 2;
	const hour = merge(hourOf([1, 3]), hourOf([now], ["a", "b"]));
	assert.deepEqual(hour.times, [3, now]);
	assert.deepEqual(hour.series.map((s) => s.values), [[3, now], [NaN, now]]);
});

test("a moment that arrives twice is kept once", () => {
	const moments = [1, 3].map((time) => ({ time, kind: "k", text: "t" }));
	assert.deepEqual(merge({ ...hourOf([2]), moments }, { ...hourOf([4]), moments: moments.slice(1) }).moments, moments);
});

test("a sample covers the time before it", () => {
	assert.deepEqual([5, 10, 11, 99].map((time) => sampleAt(hourOf([10, 20]), time)), [0, 0, 1, 1]);
});

test("the plot of an hour keeps a peak of one second", () => {
	const hour = hourOf(Array.from({ length: 3600 }, (_, i) => i * 1000));
	const points = peaks({ hour, start: 0, range: hourLength }, hour.times.map((time) => Number(time === 77_000)));
	assert.equal(points.length, 300);
	assert.deepEqual(points.filter((p) => p.value), [{ time: 77_000, value: 1 }]);
});

test("an axis is never empty and holds the peak", () => {
	for (const unit of ["count", "bytes", "seconds", "ratio"]) {
		for (const peak of [0, 0.003, 1, 9, 1025]) assert.ok(peak / axisTop(peak, unit) <= 1, `${peak} ${unit}`);
	}
});

test("a bound is drawn once its own line reaches half of it", () => {
	const bounds = [hourOf([4]), hourOf([5])].map((hour) => lineOf({ hour, start: 0, range: 10 }, hour.series[0]).bound);
	assert.deepEqual(bounds, [0, 10]);
});

test("a full window raises no warning", () => {
	assert.deepEqual(hourOf([10], ["memory.window", "memory.input"]).series.map((s) => usage(s, 0)), [0, 1]);
});

test("a stuck store raises a warning while the relay is still ready", () => {
	const tiles = healthTiles({ version: "", grant: "", fleet: "", not_ready: "" }, hourOf([2], ["commit_time.history"]));
	assert.deepEqual(tiles.filter((tile) => tile.warn).map((tile) => tile.title), ["Longest commit"]);
});

test("the bottleneck is named, and raises no warning", () => {
	/** @param {number} disk */
	const shown = (disk) => {
		const hour = hourOf([0], ["bottleneck.cpu", "bottleneck.disk"]);
		hour.series[1].values = [disk];
		const tile = healthTiles({ version: "", grant: "", fleet: "", not_ready: "" }, hour).find(({ title }) => title === "Bottleneck");
		return [tile?.value, tile?.warn];
	};
	assert.deepEqual(shown(0), ["none", false]);
	assert.deepEqual(shown(1), ["bottleneck.disk", false]);
});

test("values have units", () => {
	assert.deepEqual([format(1536, "bytes"), format(0.0025, "seconds"), format(0, "time"), format(NaN, "1/s")], ["1.5 KiB", "2.5 ms", "–", "–"]);
});

test("control characters are spelled out", () => {
	assert.equal(visible("é\u202ea\n"), "é\\u202ea\\u000a");
});

test("a surface is hidden until it is used, and a table until it has rows", () => {
	const hour = hourOf([0], ["connections.all", "connections.aep", "connections.sync", "events.sync", "queue.sync_more", "commit_time.sync"]);
	const unused = unusedSurfaces(hour);
	assert.deepEqual(usedSeries(hour, unused).series.map((s) => s.id), ["connections.all", "connections.aep"]);
	const empty = { id: "owners", title: "", surface: "sync", columns: null, rows: null };
	const full = { ...empty, rows: [{ key: "ada", cells: [] }] };
	assert.deepEqual(usedTables([empty, full], unused), [full]);
	hour.series[3].values = [1];
	assert.deepEqual([...unusedSurfaces(hour)], ["aep"]);
});
