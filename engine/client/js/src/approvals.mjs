// Listing the records of kept questions (R5075).

import { demand, SluiceError } from "./errors.mjs";
import { readPage } from "./list.mjs";
import { isName, isText, parse } from "./values.mjs";

/** @import * as api from "../client.mjs" */
/** @import { Relay } from "./relay.mjs" */

/** The parameters that a 1.13 relay ignores or refuses. */
const selectors = ["asked_since", "asked_before", "by", "session", "key"];

/** @param {string} text */
function parseApprovals(text) {
	const page = parse(text);
	return Array.isArray(page?.questions) && (!page.more || isName(page.next)) ? page : undefined;
}

/** @param {Relay} relay @param {api.ApprovalsOptions} options @param {AbortController} call @returns {Promise<api.ApprovalList>} */
export async function listApprovals(relay, options, call) {
	const query = new URLSearchParams();
	for (const [name, value] of Object.entries(options)) {
		if (name === "signal") continue;
		demand(isText(value), `${name} must be a text; to select any, leave it out`);
		query.set(name.replace(/[A-Z]/, (letter) => `_${letter.toLowerCase()}`), value);
	}
	/** @type {Map<string, api.Approval>} */
	const records = new Map();
	let incomplete = false;
	for (;;) {
		const page = await readPage(relay, `/questions?${query}`, parseApprovals, call);
		const ignored = selectors.find((name) => query.has(name) && !page.selected?.includes(name));
		if (ignored) throw new SluiceError("refused", `the relay at ${relay.url} cannot select by ${ignored}: upgrade it to Sluice 1.14 or later`, "unsupported");
		for (const record of page.questions) {
			records.delete(record.question_session); // it has changed between pages
			records.set(record.question_session, record);
		}
		incomplete ||= page.unreadable > 0;
		if (!page.more) return { approvals: [...records.values()], incomplete };
		query.set("page", page.next);
	}
}
