// The client of the admin API. The types mirror package adminapi, whose empty
// lists may arrive as null.

import { transfer } from "./transfer.mjs";

/**
 * @typedef {{version: string, grant: string, fleet: string, not_ready: string, board?: string}} Viewer
 * @typedef {{id: string, plot: string, label: string, unit: string, bound?: number, values: number[]}} Series
 * @typedef {{time: number, kind: string, text: string}} Moment
 * @typedef {{started: number, now: number, times: number[], series: Series[], moments: Moment[]}} Hour
 * @typedef {{name: string, label: string, confirm: string, target?: string, input?: string}} Action
 * @typedef {{id: string, label: string, unit: string}} Column
 * @typedef {{key: string, cells: (string | number)[], actions?: Action[]}} Row
 * @typedef {{id: string, title: string, columns: Column[] | null, rows: Row[] | null,
 *   surface?: string, total?: number, note?: string, actions?: Action[]}} Table
 * @typedef {{now: number, tables: Table[] | null}} Tables
 */

const tokenKey = "sluice-token";
const readSilence = 5000;
const actionSilence = 600_000; // compaction can take minutes

export let token = "";
try {
	token = sessionStorage.getItem(tokenKey) ?? "";
} catch {
	// Storage is disabled, so the page asks after each reload.
}

/** @param {string} value */
export function setToken(value) {
	token = value;
	try {
		if (value) sessionStorage.setItem(tokenKey, value);
		else sessionStorage.removeItem(tokenKey);
	} catch {
		// The token stays in memory only.
	}
}

/** A failed request. Its status is 0 if the relay did not answer. */
export class Failure extends Error {
	/** @param {number} status @param {string} message */
	constructor(status, message) {
		super(message);
		this.status = status;
	}
}

/**
 * Sends a GET, or a POST if there is a body. The URL is relative, so a proxy may add a prefix.
 * @template T
 * @param {string} path @param {object} [body]
 * @returns {Promise<T>}
 */
export async function request(path, body) {
	try {
		const { response, body: content } = await transfer(`api/${path}`, {
			method: body ? "POST" : "GET",
			headers: { ...(token && { Authorization: `Bearer ${token}` }), ...(body && { "Content-Type": "application/json" }) },
			body: JSON.stringify(body),
		}, body ? actionSilence : readSilence);
		if (response.ok) return JSON.parse(content);
		const plain = response.headers.get("Content-Type")?.startsWith("text/plain"); // a proxy sends HTML
		const text = plain ? content.trim().slice(0, 500) : "";
		throw new Failure(response.status, text || `The server answered with HTTP ${response.status}.`);
	} catch (error) {
		if (error instanceof Failure) throw error;
		throw new Failure(0, body ? "The relay did not answer. The action may still have run." : "The relay does not answer.");
	}
}
