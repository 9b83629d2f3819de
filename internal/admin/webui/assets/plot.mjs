// Draws one plot: its axes, lines and legend.

import { byIndex, find, renderList, setText } from "./dom.mjs";
import { clock, format, tick } from "./format.mjs";
import { nearBound, sampleAt, usage } from "./hour.mjs";

/** @import {Hour, Series} from "./api.mjs" */
/** @typedef {{hour: Hour, start: number, range: number}} View */

// The viewBox of the plot template.
const width = 300;
const height = 100;
const colours = 8;
const maxLegendRows = 11;

/** Returns the bound to show, or 0. A line at 100% would look like a saturated loop. @param {Series} series */
const boundOf = (series) => (series.unit === "ratio" ? 0 : (series.bound ?? 0));

/** @param {View} view @param {number} time */
const xOf = (view, time) => ((time - view.start) / view.range) * width;

/** Rounds up to a top of the axis whose half is also round. @param {number} peak @param {string} unit */
export function axisTop(peak, unit) {
	if (unit === "ratio") return Math.max(1, Math.ceil(peak));
	if (unit.startsWith("bytes")) return 2 ** Math.ceil(Math.log2(Math.max(peak, 1024)));
	if (unit === "seconds" && peak > 100) return 240 * Math.ceil(peak / 240);
	const least = Math.max(peak, unit === "seconds" ? 0.001 : 2);
	const decade = 10 ** Math.floor(Math.log10(least));
	return decade * ([1, 2, 4, 6, 8].find((n) => n * decade >= least) ?? 10);
}

/**
 * Returns at most one point for each unit of width: the highest, so that no peak is lost.
 * The intervals are fixed in time, so a line keeps its shape as it moves.
 * @param {View} view @param {number[]} values
 */
export function peaks(view, values) {
	/** @type {Map<number, {time: number, value: number}>} */
	const points = new Map();
	view.hour.times.forEach((time, i) => {
		if (time < view.start || time > view.start + view.range) return;
		const interval = Math.floor((time * width) / view.range);
		if (values[i] >= (points.get(interval)?.value ?? -Infinity)) points.set(interval, { time, value: values[i] });
	});
	return [...points.values()];
}

/**
 * Returns what to draw for a series. A distant bound is left to the legend: it
 * would flatten the plot, or seem to be exceeded by another line.
 * @param {View} view @param {Series} series
 */
export function lineOf(view, series) {
	const points = peaks(view, series.values);
	const peak = Math.max(0, ...points.map((p) => p.value));
	return { series, points, peak, bound: boundOf(series) <= 2 * peak ? boundOf(series) : 0 };
}

/** @param {HTMLElement} figure @param {View} view @param {number} top @param {string} unit */
function drawAxes(figure, view, top, unit) {
	renderList(find(".y-axis", figure), "tick", [top, top / 2, 0], byIndex, (label, value) => setText(label, tick(value, unit)));
	const step = view.range > 300_000 ? Math.min(view.range / 3, 900_000) : 60_000;
	const times = [];
	for (let t = Math.ceil(view.start / step) * step; xOf(view, t) < width * 0.97; t += step) times.push(t);
	renderList(find(".x-axis", figure), "tick", times, byIndex, (label, time) => {
		setText(label, clock(time).slice(0, 5));
		label.style.left = `${(xOf(view, time) / width) * 100}%`;
	});
	const marks = view.hour.moments.filter((m) => m.time >= view.start && m.time <= view.start + view.range);
	find(".marks", figure).setAttribute("d", marks.map((m) => `M${xOf(view, m.time)} -3v3`).join(""));
}

/** @param {HTMLElement} figure @param {View} view @param {Series[]} all */
export function drawPlot(figure, view, all) {
	// Leave out unused surfaces, unless that would empty the plot.
	const active = all.filter((s) => s.bound || s.values.some(Boolean));
	const used = active.length ? active : all;
	const only = used.find((s) => s.id === figure.dataset.only);
	const lines = (only ? [only] : used).map((series) => lineOf(view, series));
	const top = axisTop(Math.max(...lines.flatMap((line) => [line.peak, line.bound])), all[0].unit);
	const yOf = (/** @type {number} */ value) => (height * (1 - value / top)).toFixed(1);
	drawAxes(figure, view, top, all[0].unit);
	renderList(find(".lines", figure), "line", lines.toReversed(), (line) => line.series.id, (group, { series, points, bound }) => {
		group.style.setProperty("--colour", `var(--c${all.indexOf(series) % colours})`);
		const path = find(".line", group);
		path.dataset.series = series.id;
		path.setAttribute("d", points.map((p, i) => `${i ? "L" : "M"}${xOf(view, p.time).toFixed(1)} ${yOf(p.value)}`).join(""));
		find(".bound", group).setAttribute("d", bound ? `M0 ${yOf(bound)}H${width}` : "");
	});
	find(".legend", figure).classList.toggle("dense", used.length > maxLegendRows);
	renderList(find(".legend", figure), "legend", all, (s) => s.id, (item, series, i) => {
		item.dataset.series = series.id;
		item.hidden = !used.includes(series);
		item.title = series.label;
		item.style.setProperty("--colour", `var(--c${i % colours})`);
		setText(find(".label", item), series.label);
		setText(find(".quiet", item), boundOf(series) ? `of ${format(series.bound, series.unit)}` : "");
		find("button", item).ariaPressed = String(series === only);
		item.onclick = () => {
			figure.dataset.only = series === only ? "" : series.id;
			drawPlot(figure, view, all);
		};
	});
}

/**
 * Shows the values at a time, or the latest ones if it is null.
 * @param {HTMLElement} figure @param {View} view @param {Series[]} all @param {number | null} time
 */
export function drawCursor(figure, view, all, time) {
	const index = sampleAt(view.hour, time ?? Infinity);
	const values = figure.querySelectorAll(".value");
	all.forEach((series, i) => {
		setText(values[i], format(series.values[index], series.unit));
		values[i].classList.toggle("warn", usage(series, index) >= nearBound);
	});
	setText(find("time", figure), time === null ? "" : clock(time));
	find(".cursor", figure).setAttribute("d", time === null ? "" : `M${xOf(view, time)} 0V${height}`);
	const area = find(".area", figure);
	area.ariaValueNow = String(time === null ? 100 : Math.round((xOf(view, time) / width) * 100));
	area.ariaValueText = time === null ? "now" : `${clock(time)}, ${all.map((s, i) => `${s.label} ${values[i].textContent}`).join(", ")}`;
}
