// What board_test.go gives to a scenario, and how a scenario waits.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";

/** @type {Record<"scenario" | "devtools" | "webDriver" | "relay" | "foreign" | "pushService", string>} */
export const { scenario, devtools, webDriver, relay, foreign, pushService } = JSON.parse(process.argv[2] ?? "");

/** In milliseconds. It runs out only when a test fails. */
export const patience = 45_000;

/** @type {string[]} What must never happen, in any scenario. */
export const problems = [];

/** @param {string} line for board_test.go */
export const tell = (line) => console.log(JSON.stringify(line));

/** @param {() => unknown} done */
export async function until(done) {
	for (const deadline = Date.now() + patience; !(await done()); await setTimeout(20)) {
		assert(Date.now() < deadline, `timed out waiting for ${done}`);
	}
}
