// Prints what the board shows after each event of the sessions in a file, for rig_test.go.

import { readFileSync } from "node:fs";

// The board's modules import the page's connection, which uses these as it loads.
Object.assign(globalThis, { location: { pathname: "/" }, document: new EventTarget(), addEventListener() {} });
Reflect.deleteProperty(globalThis, "localStorage"); // Node's needs a file, and warns without one
const [assets, file] = process.argv.slice(2);
const { foldOn, newFolding, runToStop } = await import(`${assets}/entries.mjs`);

/** @param {any[]} entries */
function show(entries) {
	const steps = entries.filter((/** @type {any} */ { kind }) => kind === "tool" || kind === "subagent");
	return {
		steps: steps.map((/** @type {any} */ { what, outcome }) => `${what.replace("Subagent · ", "")} ${outcome}`),
		stop: runToStop(entries, true) ?? "",
	};
}

/** @param {any[]} events */
function follow(events) {
	const folding = newFolding(false);
	return events.map((event) => {
		foldOn(folding, [event]);
		return show(folding.entries);
	});
}

for (const events of JSON.parse(readFileSync(file, "utf8"))) {
	for (const shown of follow(events)) console.log(JSON.stringify(shown));
}
