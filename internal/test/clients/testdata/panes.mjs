// Two fleets have a session of one name, and a reader of all fleets opens each as a pane (last_test.go).

import assert from "node:assert/strict";
import { connect } from "../../../../engine/client/js/client.mjs";

const [url, operator, member, fleet] = process.argv.slice(2);
const staff = connect({ url, token: operator }); // it publishes in the default fleet
const customer = connect({ url, token: member });

for (const transport of /** @type {const} */ (["sse", "websocket"])) {
	const session = transport;
	/** @param {typeof staff} sluice @param {number} seq */
	const store = (sluice, seq) => {
		sluice.send({ aep: "0.1", id: `${session}-${seq}`, type: "x.test.step.done", time: new Date().toISOString(), source: "urn:a", agent: "a", session, seq });
		return sluice.flush();
	};
	const items = staff.follow({ filter: { session: [] }, showFleet: true, transport });
	/** @param {string[]} wanted */
	const want = async (...wanted) => {
		for (const text of wanted) {
			const { value } = await items.next();
			assert.equal(value?.gap ?? `${value?.fleet}/${value?.event?.seq}`, text);
		}
	};

	await store(staff, 10);
	await store(staff, 11);
	await store(customer, 10);
	await store(customer, 11);
	await items.add(session, { fleet, last: 1 });
	await store(staff, 12);
	await store(customer, 12);
	await want(`${fleet}/11`, `${fleet}/12`);

	// The first event after this pane's page is another fleet's, and its own next one is late.
	await items.add(session, { fleet: "default", last: 1 });
	await store(customer, 13);
	await store(staff, 5);
	await want("default/12", `${fleet}/13`, "default/5");

	items.remove(session, { fleet });
	await store(customer, 14);
	await store(staff, 14);
	await want("default/14");

	await assert.rejects(items.add(session), { kind: "usage" });
	await assert.rejects(items.add("other", { fleet: undefined }), { kind: "usage" });
	await assert.rejects(staff.follow({ filter: { session: [] } }).add(session, { fleet }), { kind: "usage", message: /showFleet/ });
	await items.return();
}
await Promise.all([staff.close(), customer.close()]);
console.log("passed");
