// The page's HTTP requests. Everything live comes over the socket instead. An
// answer counts as the relay's only if it has the relay's form (R2170).

import { parseMessage } from "./integers.mjs";
import { errorOf, Temporary } from "./retry.mjs";
import { token } from "./token.mjs";
import { transfer } from "./transfer.mjs";
import { list, record, text } from "./wire.mjs";

/** @import {Approval} from "./records.mjs" */
/** @import {AgentEvent, Place, Row, Totals} from "./wire.mjs" */

/** @typedef {{bytes: number}} Pace How large the next page of a list may be. Each answer sets it (R4241). */
/** @typedef {{boot: string, events: AgentEvent[], next?: string, incomplete?: boolean}} EventPage */

const silence = 10_000;
const firstPageBytes = 48_000; // 0.8 s at 0.5 Mbit/s
const pageTime = 2000; // about as long as a page may keep the link busy
const fastBytes = 250_000; // in pageTime, at 1 Mbit/s
const maxReason = 300;
const selectors = ["asked_since", "asked_before", "by", "session", "key"]; // R5050
const tokenFaults = ["unauthorized", "token-expired", "token-revoked"]; // R640
const signInStatuses = [401, 403, 407, 511];

/** Whether a proxy has answered the latest request in the relay's place, as it does when its sign-in has expired. */
export let isIntercepted = false;

/** Takes note that something else has reached the relay. */
export function notePassage() {
	isIntercepted = false;
}

/** Starts small, because the link may have changed since the last list. @returns {Pace} */
export const newPace = () => ({ bytes: firstPageBytes });

/** Reports whether the link has room for what the user has not asked for yet. @param {Pace} pace */
export const isFast = ({ bytes }) => bytes >= fastBytes;

/** The relay's refusal of the token, or of the page's origin. */
class Refused extends Error {}

/** @param {string} body */
function parsed(body) {
	try {
		return record(parseMessage(body));
	} catch {
		return {};
	}
}

/** Sends a GET, and reads its answer to the end. The relay redirects none of them. @param {string} path @param {() => void} [onBegin] */
async function request(path, onBegin) {
	try {
		return await transfer(path, { headers: token ? { Authorization: `Bearer ${token}` } : {}, cache: "no-store", redirect: "manual" }, silence, onBegin);
	} catch {
		throw new Temporary("the relay cannot be reached");
	}
}

/**
 * Returns the relay's answer, or throws.
 * @param {string} path @param {(answer: Record<string, unknown>) => boolean} isExpected @param {Pace} [pace] limits the answer's size
 * @param {() => void} [onBegin]
 */
async function get(path, isExpected, pace, onBegin) {
	const began = performance.now();
	const { response, body } = await request(pace ? `${path}&bytes=${pace.bytes}` : path, onBegin).catch((error) => {
		isIntercepted = false;
		throw error;
	});
	const elapsed = Math.max(performance.now() - began, 1);
	const answer = parsed(body);
	const wantsSignIn = signInStatuses.includes(response.status);
	const byGuard = response.status === 403 && body.includes("AEP_ORIGINS"); // R38
	const refused = byGuard ? body.trim() : wantsSignIn && tokenFaults.includes(text(answer.error)) && text(answer.detail);
	isIntercepted = response.ok ? !isExpected(answer) : response.type === "opaqueredirect" || (wantsSignIn && !refused);
	if (isIntercepted) throw new Error("a proxy answered in the relay’s place");
	if (refused) throw new Refused(refused);
	// The cause is the relay's own words, such as that it has no history.
	if (response.status === 400) throw Object.assign(errorOf(response), { cause: body.trim().slice(0, maxReason) || undefined });
	if (!response.ok) throw errorOf(response);
	if (pace) pace.bytes = Math.max(firstPageBytes, Math.round((body.length * pageTime) / elapsed));
	return answer;
}

/** The relay's answer that it does not offer something to this token. */
export class Declined extends Error {}

/**
 * Sends a request about a device, and returns the answer, or throws the relay's reason.
 * @param {"POST" | "DELETE"} method @param {string} path @param {object} body @param {string} bearer
 */
export async function submit(method, path, body, bearer) {
	const headers = { Authorization: `Bearer ${bearer}`, "Content-Type": "application/json" };
	const wait = 2 * silence; // a test waits for the push service
	// Under the page's own policy, no-referrer, some browsers would send "Origin: null".
	const received = await transfer(path, { method, headers, body: JSON.stringify(body), redirect: "manual", referrerPolicy: "same-origin" }, wait).catch(() => undefined);
	if (!received) throw new Error("the relay cannot be reached");
	const { response, body: content } = received;
	const answer = parsed(content);
	if (response.ok && (response.status === 204 || content.startsWith("{"))) return answer;
	if (response.ok || response.type === "opaqueredirect") throw new Error("a proxy answered in the relay’s place");
	const reason = text(answer.detail) || text(answer.error);
	if (reason && [403, 404].includes(response.status)) throw new Declined(reason);
	throw new Error(reason || `/${path} answered with status ${response.status}`);
}

/**
 * Finds out whether the relay refuses the token, which a failed WebSocket does not tell.
 * @returns {Promise<string | undefined>} the reason, which is empty if there is no token yet
 */
export async function refusal() {
	try {
		if (!token) {
			const health = await get("healthz", ({ ok }) => ok === true); // has counts if no token is needed (R50)
			return "sessions" in health ? undefined : "";
		}
		await get("sessions?check=1", ({ sessions }) => Array.isArray(sessions));
		return undefined;
	} catch (error) {
		return error instanceof Refused ? error.message : undefined;
	}
}

/** Returns what answers in the place of the discovery document, or "" if that is a failure. */
export async function discovery() {
	const received = await request(".well-known/aep").catch(() => undefined);
	return received?.response.ok ? received.body : "";
}

/**
 * Reads a page of a session's events, oldest first (R59, R841).
 * @param {Place} place @param {Record<string, string>} query @param {Pace} [pace]
 * @param {() => void} [onBegin] is called when the answer begins
 */
export async function sessionEvents({ session, fleet }, query, pace, onBegin) {
	const path = `sessions/events?${new URLSearchParams({ session, ...(fleet && { fleet }), ...query })}`;
	return /** @type {EventPage} */ (await get(path, ({ events }) => Array.isArray(events), pace, onBegin));
}

/**
 * Reads a page of the sessions that the relay remembers, the latest first (R842).
 * @param {string} page @param {Pace} pace @param {object} [filter]
 */
export async function sessionPage(page, pace, filter) {
	const path = `sessions?${new URLSearchParams({ since: "3650d", limit: "500", ...(page && { page }), ...(filter && { filter: JSON.stringify(filter) }) })}`;
	return /** @type {{sessions: (Row & {last_event?: AgentEvent | null})[], next?: string, incomplete?: boolean}} */ (await get(path, ({ sessions }) => Array.isArray(sessions), pace));
}

/** Reads a page of the records of kept questions, and refuses one for which a selector was ignored (R5050). @param {Record<string, string>} query */
export async function questionPage(query) {
	const tooOld = new Temporary("a node of the relay must be upgraded"); // another may answer the next time
	const page = await get(`questions?${new URLSearchParams(query)}`, ({ questions }) => Array.isArray(questions)).catch((error) => {
		throw text(error.cause).includes("has no effect here") ? tooOld : error; // R4801
	});
	const isIgnored = (/** @type {string} */ name) => name in query && !list(page.selected).includes(name);
	if (selectors.some(isIgnored)) throw tooOld;
	return /** @type {{questions: Approval[], next?: string, unreadable?: number}} */ (page);
}

/**
 * Reads totals of usage, by the browser's days (R2647). The page works without them, so a refusal says nothing about the token or a proxy (R2382).
 * @param {string} since @param {string} by
 */
export async function usageTotals(since, by) {
	const ask = (/** @type {string} */ tz) => request(`usage?${new URLSearchParams({ since, by, tz })}`);
	const local = await ask(new Intl.DateTimeFormat().resolvedOptions().timeZone || "UTC");
	const isZoneUnknown = local.response.status === 400;
	const { response, body } = isZoneUnknown ? await ask("UTC") : local;
	if ([403, 404].includes(response.status)) throw new Declined(`status ${response.status}`);
	const answer = parsed(body);
	if (!response.ok || !Array.isArray(answer.rows)) throw errorOf(response);
	return /** @type {Totals} */ (answer);
}
