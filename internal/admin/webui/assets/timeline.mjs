// What the plots share: the range, the time cursor and the list of moments.

import { children, find, renderList, setText } from "./dom.mjs";
import { clock } from "./format.mjs";
import { emptyHour, hourLength, recordedRange, sampleAt } from "./hour.mjs";
import { drawCursor, drawPlot } from "./plot.mjs";

/** @import {Hour, Series} from "./api.mjs" */

const ranges = { "#range-5m": 300_000, "#range-1h": hourLength };
let chosenRange = ranges["#range-5m"];
const view = { hour: emptyHour(), start: 0, range: chosenRange };

/** @type {number | null} The time under the pointer. */
let pointed = null;
/** @type {number | null} The time chosen by a click or key. */
let held = null;

/** @param {string | undefined} plot */
const seriesOf = (plot) => view.hour.series.filter((s) => s.plot === plot);

/** @param {Hour} [hour] */
export function showTimeline(hour = view.hour) {
	view.hour = hour;
	view.range = Math.min(chosenRange, recordedRange(hour));
	if (held !== null && (held < Math.max(hour.started, hour.now - hourLength) || held > hour.now)) held = null;
	// A held time stays in view; the range stops following the present if it must.
	view.start = hour.now - view.range;
	if (held !== null && held < view.start) view.start = held - view.range / 2;
	if (pointed !== null && pointed < view.start) pointed = null;
	find("#timeline").hidden = find("#ranges").hidden = hour.series.length === 0;
	renderList(find("#plots"), "plot", [...new Set(hour.series.map((s) => s.plot))], String, (figure, plot) => {
		if (!figure.dataset.plot) setUpPlot(figure, plot);
		drawPlot(figure, view, seriesOf(plot));
	});
	showCursor();
}

function showCursor() {
	const time = held ?? pointed;
	for (const figure of children(find("#plots"))) drawCursor(figure, view, seriesOf(figure.dataset.plot), time);
	setText(find("#cursor-time"), time === null ? "Latest moments" : `Around ${clock(time)}`);
	find("#cursor-clear").hidden = held === null;
	find("aside").classList.toggle("held", held !== null);
	showMoments(time);
}

/** Lists the moments near a time, nearest first, or all of them if it is null. @param {number | null} time */
function showMoments(time) {
	const reach = Math.max(30_000, view.range / 30);
	const moments = view.hour.moments.filter((m) => time === null || Math.abs(m.time - time) <= reach).reverse();
	if (time !== null) moments.sort((a, b) => Math.abs(a.time - time) - Math.abs(b.time - time));
	renderList(find("#moments"), "moment", moments, (m) => `${m.time} ${m.text}`, (item, moment) => {
		setText(find("time", item), `${clock(moment.time)} · ${moment.kind}`);
		setText(find("span", item), moment.text);
		item.onclick = () => hold(moment.time);
	});
}

/** @param {number | null} time */
function hold(time) {
	held = time;
	pointed = null;
	showTimeline();
	find("#moments").scrollTop = 0;
}

/**
 * Returns the time of the highest sample within a pixel of the pointer, so that a narrow peak can be read.
 * @param {HTMLElement} area @param {MouseEvent} event @param {Series[]} series
 */
function timeAt(area, event, series) {
	const box = area.getBoundingClientRect();
	const indexAt = (/** @type {number} */ x) => sampleAt(view.hour, view.start + ((x - box.left) / box.width) * view.range);
	const total = (/** @type {number} */ i) => series.reduce((sum, s) => sum + (s.values[i] || 0), 0);
	let best = indexAt(event.clientX);
	for (let i = indexAt(event.clientX - 1), last = indexAt(event.clientX + 1); i <= last; i++) {
		if (total(i) > total(best)) best = i;
	}
	return view.hour.times[best] ?? null;
}

/** @param {KeyboardEvent} event */
function moveCursor(event) {
	const { times, now } = view.hour;
	const at = sampleAt(view.hour, held ?? pointed ?? Infinity);
	const step = event.shiftKey ? 10 : 1;
	const index = { ArrowLeft: at - step, ArrowRight: at + step, Home: sampleAt(view.hour, now - view.range), End: times.length }[event.key];
	if (index === undefined || event.altKey || event.metaKey) return;
	event.preventDefault();
	hold(times[Math.max(index, 0)] ?? null);
}

/** @param {HTMLElement} figure @param {string} plot */
function setUpPlot(figure, plot) {
	figure.dataset.plot = plot;
	setText(find("h2", figure), plot);
	const area = find(".area", figure);
	area.ariaLabel = `${plot}: time cursor`;
	area.onkeydown = moveCursor;
	area.onclick = (event) => hold(timeAt(area, event, seriesOf(plot)));
	area.onpointermove = area.onpointerleave = (event) => {
		pointed = event.type === "pointermove" ? timeAt(area, event, seriesOf(plot)) : null;
		showCursor();
	};
}

for (const [selector, range] of Object.entries(ranges)) {
	find(selector).onclick = () => {
		chosenRange = range;
		for (const button of children(find("#ranges"))) button.ariaPressed = String(button.matches(selector));
		showTimeline();
	};
}
find("#cursor-clear").onclick = () => hold(null);
addEventListener("keydown", (event) => {
	if (event.key === "Escape" && !document.querySelector("dialog[open]")) hold(null);
});
