// Prints what the board derives from each case in derived.json, for derived_test.go.

import { readFileSync } from "node:fs";
import { digest } from "../assets/digest.mjs";
import { beginSnapshot, endSnapshot, putRow, stateOf } from "../assets/rows.mjs";
import { listed } from "../assets/pairs.mjs";

/** @import {AgentEvent, Row} from "../assets/wire.mjs" */

// The timeline's modules import the page's connection, which uses these as it loads.
Object.assign(globalThis, { location: { pathname: "/" }, document: new EventTarget(), addEventListener() {} });
Reflect.deleteProperty(globalThis, "localStorage"); // Node's needs a file, and warns without one
const { foldReported } = await import("../assets/reported.mjs");

/** @param {Row[]} rows */
function usageOfShown(rows) {
	beginSnapshot({ type: "snapshot", now: "" });
	rows.forEach(putRow);
	endSnapshot();
	return Object.fromEntries([...listed().values()].map(({ fleet, session, usage = {} }) => [fleet ? `${fleet}/${session}` : session, usage]));
}

/** @param {AgentEvent[]} events */
const orderOf = (events) => foldReported(events).map(({ kind, what, event }) => (kind === "tool" ? what : event.type));

/** @type {{states: {given: Row}[], digests: {given: string}[], pairs: {given: Row[]}[], orders: {given: AgentEvent[]}[]}} */
const cases = JSON.parse(readFileSync(new URL("derived.json", import.meta.url), "utf8"));
console.log(JSON.stringify({
	states: cases.states.map(({ given }) => stateOf(given)),
	digests: cases.digests.map(({ given }) => digest(JSON.parse(given))),
	pairs: cases.pairs.map(({ given }) => usageOfShown(given)),
	orders: cases.orders.map(({ given }) => orderOf(given)),
}));
