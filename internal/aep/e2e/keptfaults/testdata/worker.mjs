// For each line "PREFIX COUNT WIDTH", waits for COUNT Allows, WIDTH at once, and prints a line.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { connect } from "../../../../../engine/client/js/client.mjs";

const sluice = connect({ agent: "refunds" });
const session = sluice.session("job");
for await (const line of createInterface({ input: process.stdin })) {
	const [prefix, count, width] = line.split(" ");
	let next = 0;
	const work = async () => {
		while (next < Number(count)) {
			const key = `${prefix}-${next++}`;
			const answer = await session.ask(`Refund ${key}?`, { key });
			assert(answer.allowed);
		}
	};
	await Promise.all(Array.from({ length: Number(width) }, work));
	console.log("done");
}
await sluice.close();
