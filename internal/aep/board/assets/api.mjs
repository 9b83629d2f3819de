// The page's HTTP requests. Everything live comes over the socket instead.

import { token } from "./token.mjs";
import { record, text } from "./wire.mjs";

/** @import {AgentEvent, Place} from "./wire.mjs" */

const timeout = 10_000;

/** @param {string} path */
function get(path) {
	return fetch(path, { headers: token ? { Authorization: `Bearer ${token}` } : {}, cache: "no-store", signal: AbortSignal.timeout(timeout) });
}

/** @param {Response} response */
async function reasonOf(response) {
	return text(record(await response.json().catch(() => null)).detail) || `status ${response.status}`;
}

/**
 * Finds out whether the relay refuses the token, which a failed WebSocket does not tell.
 * @returns {Promise<string | undefined>} the reason, which is empty if there is no token yet
 */
export async function refusal() {
	try {
		if (!token) {
			const response = await get("healthz"); // has counts if no token is needed (R50)
			return response.ok && !("sessions" in (await response.json())) ? "" : undefined;
		}
		const response = await get("sessions?limit=1");
		return response.status === 401 || response.status === 403 ? await reasonOf(response) : undefined;
	} catch {
		return undefined; // unreachable
	}
}

/**
 * Reads a page of a session's events, oldest first (R59, R841).
 * @param {Place} place @param {Record<string, string>} query
 * @returns {Promise<{events: AgentEvent[], next?: string, incomplete?: boolean}>}
 */
export async function sessionEvents({ session, fleet }, query) {
	const response = await get(`sessions/events?${new URLSearchParams({ session, ...(fleet && { fleet }), ...query })}`);
	if (!response.ok) throw new Error(await reasonOf(response));
	return response.json();
}
