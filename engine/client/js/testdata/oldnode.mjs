// npm only warns of an old Node. There the client cannot keep a token away from a proxy, so it must refuse to run.

import assert from "node:assert/strict";
import { connect } from "../client.mjs";

/** @param {string | undefined} undici */
function connectWith(undici) {
	Object.defineProperty(process.versions, "undici", { value: undici, configurable: true });
	return connect({ url: "http://127.0.0.1:1", token: "secret" });
}

assert.throws(() => connectWith("7.25.0"), { kind: "usage", message: /Node 26/ });
for (const undici of ["8.0.0", "10.1.0", "", undefined]) await connectWith(undici).close(); // other hosts have none
console.log("passed");
