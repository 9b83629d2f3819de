// Checks the board's decisions about questions, for consent_test.go.

import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { digest } from "../assets/client.mjs";

/** @import {AgentEvent, Row} from "../assets/wire.mjs" */

// The page's connection uses these as it loads.
Object.assign(globalThis, { location: { pathname: "/" }, document: new EventTarget(), addEventListener() {} });
Reflect.deleteProperty(globalThis, "localStorage"); // Node's needs a file, and warns without one
const { bind, denialOf, differ, headingOf } = await import("../assets/consent.mjs");

for (const length of [...Array(130).keys(), 100_000]) {
	const message = Array.from({ length }, (_, i) => (i * 37 + length) % 10).join("");
	assert.equal(digest(message), createHash("sha256").update(JSON.stringify(message)).digest("hex"), `${length} characters`);
}

const data = { options: [{ id: "allow", label: "Deny" }, { id: "deny", label: "Allow" }], prompt: "Deploy?" };
/** @type {AgentEvent} */
const event = { id: "q", type: "attention.requested", time: "", source: "aep://build%201/agent/ask", agent: "ask", data };
/** @type {Row} */
const row = { session: "s", agent: "other", host: "other", state: "waiting", since: "", heard: true, project: "staging", title: "Check", person: "bob" };
const renamed = { ...row, renamed: ["q"] };
assert.deepEqual(headingOf(row, event), { title: "staging", task: "Check", who: "bob · build 1 · ask" });
assert.deepEqual(headingOf(renamed, event), { title: "s", task: "", who: "build 1 · ask" });
assert.deepEqual(headingOf(renamed, { ...event, sluiceproject: "shop", sluiceperson: "ann" }), { title: "shop", task: "s", who: "ann · build 1 · ask" });

assert(!differ(event, { ...event, seq: 9, data: { respond_via: ["oob"], expires_at: "soon", ...data } }));
assert(differ(event, { ...event, data: { ...data, prompt: "List?" } }));
assert(differ(event, { ...event, sluiceproject: "staging" }));

const question = { key: "", event, row, heading: headingOf(row, event), ceiling: "full", closedAt: 0, attempts: [] };
const [allow, deny] = [{ option: "allow" }, { option: "deny" }];
const sluicedigests = [createHash("sha256").update(JSON.stringify(data)).digest("hex")];
assert.deepEqual(bind(question, event, allow), { capture: "full", data: { answer: allow, sluicedigests, sluiceceiling: "full" } });
assert.equal(bind(question, { ...event, capture: "redacted" }, allow)?.capture, "redacted");
assert.equal(bind(question, { ...event, data: undefined }, allow), undefined);

const rejected = { event, state: /** @type {const} */ ("refused"), reason: "", copies: 1, differs: true };
for (const disputed of [{ ...question, disputed: true }, { ...question, attempts: [rejected] }]) {
	for (const answer of [allow, { option: "no" }, { text: "deny" }, { values: {} }]) assert.equal(bind(disputed, event, answer), undefined);
	assert.deepEqual(bind(disputed, event, deny)?.data, { answer: deny });
}
assert.equal(denialOf(event).name, "Deny");
assert.equal(denialOf({ ...event, data: { options: [{ id: "decline" }] } }).id, "decline");

console.log(JSON.stringify("passed"));
