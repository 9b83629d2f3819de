// The conversation of a session that comes from OpenTelemetry. Spans arrive when
// they end, children first, so it goes by the events' times (R1245).

import { fold } from "./entries.mjs";
import { spending } from "./usage.mjs";
import { record, text } from "./wire.mjs";
import { count, joined } from "./words.mjs";

/** @import {Entry} from "./entries.mjs" */
/** @import {AgentEvent, Usage} from "./wire.mjs" */

const usageType = "x.sluice.usage.reported";
// Orders events of the same time.
const nesting = new Map([["session.started", -2], ["run.started", -1], ["run.finished", 1], ["run.failed", 1], ["run.cancelled", 1], ["session.ended", 2]]);

/** @param {unknown} value */
const amount = (value) => (typeof value === "number" && value > 0 ? value : 0);

/** @param {AgentEvent} event */
const timeOf = (event) => Date.parse(event.time) || 0;

/** @param {AgentEvent} a @param {AgentEvent} b */
const byTime = (a, b) => timeOf(a) - timeOf(b) || (nesting.get(a.type) ?? 0) - (nesting.get(b.type) ?? 0);

/** @param {AgentEvent} event @returns {{usage: Usage}} */
function usageOf({ data = {} }) {
	const { total, currency } = record(data.cost);
	return { usage: { input_tokens: amount(data["gen_ai.usage.input_tokens"]), output_tokens: amount(data["gen_ai.usage.output_tokens"]), cost: amount(total), currency: text(currency) } };
}

/** Sums up consecutive usage events. @param {AgentEvent[]} events @returns {Entry} */
function requests(events) {
	const { tokens, cost } = spending(events.map(usageOf));
	const models = new Set(events.map(({ data }) => text(data?.["gen_ai.request.model"])));
	const what = events.length > 1 ? count(events.length, "model request") : "Model request";
	return { event: events[0], kind: "note", what, detail: "", how: joined(...[...models].slice(0, 3), tokens && `${tokens} tokens`, cost) };
}

/** Gives each end its duration, from the time of the start if it has none. @param {AgentEvent[]} events by time */
function measured(events) {
	/** @type {Map<string, number>} */
	const starts = new Map();
	return events.map((event) => {
		const [, kind, begins] = /^(run|tool)\.(?:(started|requested)|\w+)$/.exec(event.type) ?? [];
		const key = joined(kind, event.run, kind === "tool" && text(record(event.data?.tool).call_id));
		const start = starts.get(key);
		if (begins) starts.set(key, timeOf(event));
		else if (start !== undefined) return { ...event, data: { duration_ms: timeOf(event) - start, ...event.data } };
		return event;
	});
}

/** Moves a call that was reported only at its end to when it began. @param {Entry} entry @returns {Entry} */
function atStart(entry) {
	const { event } = entry;
	const start = new Date(timeOf(event) - amount(event.data?.duration_ms)).toJSON();
	return entry.kind === "tool" && event.type !== "tool.requested" && start ? { ...entry, event: { ...event, time: start } } : entry;
}

/** Is fold for such a session. @param {AgentEvent[]} events @returns {Entry[]} oldest first */
export function foldReported(events, showsDebug = false) {
	const sorted = events.toSorted(byTime);
	const used = sorted.filter(({ type }) => type === usageType).map((event) => requests([event]));
	const all = [...used, ...fold(measured(sorted), showsDebug).map(atStart)].sort((a, b) => byTime(a.event, b.event));
	/** @type {Entry[][]} */
	const groups = [];
	for (const entry of all) {
		const last = groups.at(-1);
		if (entry.event.type === usageType && last?.[0].event.type === usageType) last.push(entry);
		else groups.push([entry]);
	}
	return groups.map((group) => (group.length > 1 ? requests(group.map(({ event }) => event)) : group[0]));
}
