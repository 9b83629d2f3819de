// The browser's copy of the last hour.

/** @import {Hour, Series} from "./api.mjs" */

export const hourLength = 3_600_000;
const maxSamples = 4000;
const maxMoments = 500;

/** The share of a bound from which the page warns. */
export const nearBound = 0.8;

/** @returns {Hour} */
export const emptyHour = () => ({ started: 0, now: 0, times: [], series: [], moments: [] });

/** Returns the time of the newest sample, or 0. @param {Hour} hour */
export const newest = (hour) => hour.times.at(-1) ?? 0;

/** Returns the time since the relay started, rounded up to a quarter of an hour. @param {Hour} hour */
export function recordedRange(hour) {
	const quarter = hourLength / 4;
	return Math.max(Math.ceil((hour.now - hour.started) / quarter), 1) * quarter;
}

/**
 * Appends the answer to a request for everything since newest(old), and drops what has expired.
 * @param {Hour} old @param {Hour} update
 * @returns {Hour}
 */
export function merge(old, update) {
	const times = old.times.concat(update.times ?? []);
	const start = update.now - hourLength;
	const first = Math.max(times.findLastIndex((time) => time < start) + 1, times.length - maxSamples);
	const known = new Map(old.series.map((s) => [s.id, s.values]));
	const series = (update.series ?? []).map((s) => {
		const before = known.get(s.id) ?? old.times.map(() => NaN);
		return { ...s, values: before.concat(s.values ?? []).slice(first) };
	});
	const moments = old.moments.filter((m) => m.time >= start && m.time <= newest(old)).concat(update.moments ?? []);
	return { ...update, times: times.slice(first), series, moments: moments.slice(-maxMoments) };
}

/** Returns the index of the sample that covers a time, or else the last. @param {Hour} hour @param {number} time */
export function sampleAt(hour, time) {
	return Math.min(hour.times.findLastIndex((t) => t < time) + 1, hour.times.length - 1);
}

/** These drop their oldest entries to make room, so they are full on a healthy relay. */
const windows = new Set(["memory.buffers", "memory.window", "memory.aepws", "memory.firehose"]);

/** Returns the share of its bound that a sample uses, or 0 for a window. @param {Series} series @param {number} index */
export function usage(series, index) {
	return series.bound && !windows.has(series.id) ? (series.values.at(index) ?? 0) / series.bound : 0;
}
