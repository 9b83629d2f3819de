// Listing sessions (R3405).

import { demand } from "./errors.mjs";
import { parseMessage } from "./integers.mjs";
import { filterOf } from "./options.mjs";
import { Retry } from "./retry.mjs";
import { Deadline } from "./time.mjs";
import { isName } from "./values.mjs";

/** @import * as api from "../client.mjs" */
/** @import { Relay } from "./relay.mjs" */
/** @import { Json } from "./values.mjs" */

/** A page has up to 1,000 sessions and 8 MiB (R60). */
const maxPages = 10;

/** Returns the parser of a page of sessions or events. @param {"sessions" | "events"} member */
export const pageOf = (member) => (/** @type {string} */ text) => {
	const page = parseMessage(text);
	return Array.isArray(page?.[member]) && isName(page.cursor) ? page : undefined;
};

/** Reads a page, with retries. @param {Relay} relay @param {string} path @param {(text: string) => Json | undefined} parsePage @param {AbortController} call */
export function readPage(relay, path, parsePage, call) {
	const { signal } = call;
	const retry = new Retry(relay);
	const deadline = new Deadline(relay.timeout, () => call.abort(retry.failure()));
	let furthest = 0; // what a retry reads again is no progress
	const noteProgress = (/** @type {number} */ length) => {
		if (length > furthest) deadline.reset(relay.timeout);
		furthest = Math.max(furthest, length);
	};
	return retry.run(signal, async () => {
		const text = await relay.read(path, await relay.token("token", signal), signal, noteProgress);
		const page = parsePage(text);
		if (!page) throw new Error("the server answers with a page that is not the relay's");
		relay.hasAnswered = true;
		return page;
	}).finally(() => deadline.clear());
}

/** @param {Relay} relay @param {api.SessionsOptions} options @param {AbortController} call @returns {Promise<api.SessionList>} */
export async function listSessions(relay, { filter, since = "1970-01-01T00:00:00Z" }, call) {
	demand(isName(since), 'since must be a time in RFC 3339, or an age such as "2d"');
	const query = new URLSearchParams({ since });
	if (filter !== undefined) query.set("filter", JSON.stringify(filterOf(filter)));
	/** @type {api.SessionList} */
	const list = { sessions: [], cursor: "", incomplete: false };
	for (let pages = 0; pages < maxPages; pages++) {
		const page = await readPage(relay, `/sessions?${query}`, pageOf("sessions"), call);
		list.sessions.push(...page.sessions);
		list.cursor ||= page.cursor;
		list.incomplete ||= page.incomplete === true || isName(page.outdated);
		if (!page.more) return list;
		if (!isName(page.next)) break;
		query.set("page", page.next);
	}
	return { ...list, incomplete: true };
}
