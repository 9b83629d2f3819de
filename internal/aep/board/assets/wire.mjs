// The shapes of what the relay sends. It does not check an event's data, so
// all of that is read through the guards below.

/**
 * @typedef {object} AgentEvent
 * @property {string} id
 * @property {string} type
 * @property {string} time
 * @property {string} source
 * @property {string} agent
 * @property {string} [session]
 * @property {string} [run]
 * @property {string} [subject]
 * @property {string} [cause]
 * @property {string} [severity]
 * @property {string} [capture]
 * @property {unknown} [sluiceproject]
 * @property {unknown} [sluiceperson]
 * @property {unknown} [sluiceby] the grant that sent the command behind it
 * @property {unknown} [sluicereason] the cause of a rejection, or of a kept question's end, at every capture level
 * @property {unknown} [sluiceasker] the session that has asked a kept question
 * @property {unknown} [sluicekey] a kept question's key
 * @property {unknown} [sluicenamed] the names that a handover has added, as the text of a JSON array
 * @property {number} [epoch]
 * @property {number} [seq]
 * @property {Record<string, unknown>} [data]
 */

/** @typedef {{session: string, fleet?: string}} Place A session's name is unique only within its fleet. */
/** @typedef {{input_tokens?: number, output_tokens?: number, cost?: number, currency?: string}} Usage */

/**
 * @typedef {object} Row
 * @property {string} session
 * @property {string} [fleet]
 * @property {string} agent
 * @property {string} state
 * @property {string} since
 * @property {boolean} heard
 * @property {boolean} [incomplete] the relay may have lost some of its events
 * @property {boolean} [connected]
 * @property {boolean} [paused]
 * @property {string} [project]
 * @property {string} [label]
 * @property {string} [title]
 * @property {string} [started]
 * @property {{outcome: string, time: string, epoch?: number, seq?: number, reason?: string}} [last_run] only while no run is open
 * @property {string} [host]
 * @property {string} [person]
 * @property {string} [owner]
 * @property {string} [run]
 * @property {string} [tool]
 * @property {string} [parent]
 * @property {string[]} [commands]
 * @property {false} [ends_sessions] its agent cancels only runs and questions
 * @property {Usage} [usage]
 * @property {string} [otelSession] set by the page: the same session, as OpenTelemetry reports it
 * @property {number} [open_questions]
 * @property {number} [stale_questions] how many of them nobody seems to wait for
 * @property {string[]} [stale] the IDs of the listed ones among those
 * @property {string[]} [superseded] those of `stale` whose program has started again
 * @property {string[]} [conflicts] the IDs of the listed questions that have come with another text too
 * @property {string[]} [renamed] the IDs of those that were asked before the session's names changed
 * @property {(AgentEvent | null)[]} [questions]
 */

/**
 * @typedef {object} DayTotal
 * @property {string} day
 * @property {string} fleet
 * @property {string} [project]
 * @property {string} [person]
 * @property {number} input_tokens
 * @property {number} output_tokens
 * @property {number} tokens_without_cost
 * @property {Record<string, number>} cost by currency
 * @property {string[]} [folded] the members in which "other" is no name
 */

/**
 * @typedef {object} Totals The answer of GET /usage.
 * @property {string} since
 * @property {string} until
 * @property {string} [tz]
 * @property {string} complete_since
 * @property {string} [outdated]
 * @property {DayTotal[]} rows
 * @property {{day: string, reason: string}[]} [approximate]
 */

/** @typedef {{type: string, now: string, name?: string, may?: string[], answers_for?: string[], ceiling?: string, open?: boolean, outdated?: string}} Snapshot */
/** @typedef {{type: string, reason: string, detail?: string}} Closing */
/** @typedef {{type: string, code: string, id?: string, cause?: string, detail?: string}} Refusal */

/** @param {unknown} value */
export const text = (value) => (typeof value === "string" ? value : "");

/** @param {unknown} value @returns {unknown[]} */
export const list = (value) => (Array.isArray(value) ? value : []);

/** @param {unknown} value */
export const record = (value) => /** @type {Record<string, unknown>} */ (value && typeof value === "object" ? value : {});

export const reportedSuffix = ".otel";

/** Reports whether a session comes from OpenTelemetry (R1240). @param {string} session */
export const onlyReports = (session) => session.endsWith(reportedSuffix) && session !== reportedSuffix;

/** Reports whether a session is a kept question's. Only the relay may publish under such a name. @param {string} [session] */
export const isKept = (session = "") => /^sluice-question-[\da-f]{48}$/.test(session);

/** Reports whether an event is a command (R140). @param {AgentEvent} event */
export const isCommand = ({ type }) => /^(control\.(attention\.respond|cancel|pause|resume)$|x\.[^.]+\.control\.)/.test(type);

/** Joins names into a key for a Map. @param {(string | undefined)[]} names */
export const keyOf = (...names) => JSON.stringify(names.map((name) => name ?? ""));

/** Tells events apart, and also the texts that share a question's ID. @param {AgentEvent} event */
export const eventKey = ({ source, id, type, data }) => keyOf(source, id, type === "attention.requested" ? JSON.stringify(data) : "");

/** @param {Place} place */
export const placeKey = (place) => keyOf(place.fleet, place.session);

/**
 * Sets an entry, and drops the oldest one beyond the limit.
 * @template T @param {Map<string, T>} map @param {string} key @param {T} value @param {number} limit
 */
export function remember(map, key, value, limit) {
	map.set(key, value);
	if (map.size > limit) map.delete(map.keys().next().value ?? "");
}
