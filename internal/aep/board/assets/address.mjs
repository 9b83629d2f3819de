// The page's addresses. They are in the fragment, which no server sees. An
// address only chooses what is shown: none sends a command.

import { askerOf, keptOf } from "./kept.mjs";
import { rows } from "./rows.mjs";
import { placeKey } from "./wire.mjs";

/** @import {Place} from "./wire.mjs" */

const parameters = () => new URLSearchParams(location.hash.slice(1));

/** Returns the fleet that a bare name means: the default one, or else another that has it or its kept questions. @param {string} session */
function fleetOf(session) {
	if (rows.has(placeKey({ session })) || keptOf({ session }).length > 0) return undefined;
	return [...rows.values()].find((row) => row.session === session || askerOf(row) === session)?.fleet;
}

/** Returns the session that the address names, if any. @returns {(Place & {question?: string}) | undefined} */
export function addressed() {
	const p = parameters();
	const session = p.get("session");
	if (!session) return undefined;
	const fleet = p.get("fleet") || fleetOf(session);
	return { session, fleet: fleet === "default" ? undefined : fleet, question: p.get("question") || undefined };
}

/** @param {Place} place @param {string} [question] */
export function addressOf({ session, fleet }, question) {
	return `#${new URLSearchParams({ session, ...(question && { question }), ...(fleet && { fleet }) })}`;
}

/** Returns whose kept questions the address names, if it names that view. The session "" stands for all. @returns {Place | undefined} */
export function addressedRecords() {
	const p = parameters();
	const session = p.get("kept");
	return session === null || p.get("session") ? undefined : { session, fleet: p.get("fleet") || undefined };
}

/** @param {Place} place */
export const addressOfRecords = ({ session, fleet }) => `#${new URLSearchParams({ kept: session, ...(fleet && { fleet }) })}`;

/** Removes the token from the address and from the tab's history, and returns it. */
export function takeToken() {
	// A plus in a token is a plus, as in base64 (R1543). In the other values it stands for a space.
	const token = new URLSearchParams(location.hash.slice(1).replaceAll("+", "%2B")).get("token");
	if (token === null) return "";
	const p = parameters();
	p.delete("token");
	const rest = String(p);
	history.replaceState(null, "", location.pathname + location.search + (rest && `#${rest}`));
	return token.trim();
}
