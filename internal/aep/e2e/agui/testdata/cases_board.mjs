// What staff see of a thread on the board, in Chromium.
import assert from "node:assert/strict";
import { chromium } from "playwright-core";
import { logOf } from "./cases_agent.mjs";
import { inThreads, options, plain, relay, textOf, until, Worker } from "./cases_rig.mjs";

const worker = await Worker.start();
const browser = await chromium.connectOverCDP(options.devtools);

export const together = inThreads({
	async "the board shows the conversation, who answered where, and the tokens"(id) {
		const page = plain(worker, id);
		await page.send("hello");
		await page.send("refund 5");
		const board = await (await browser.newContext()).newPage();
		board.setDefaultTimeout(90_000);
		const text = () => board.locator("body").innerText();
		/** @param {string | RegExp} words */
		async function shows(words, within = "#entries") {
			const found = board.locator(within).getByText(words).filter({ visible: true }).first();
			await found.waitFor().catch(async () => assert.fail(`the board lacks ${words}:\n${await text()}`));
		}
		const checkNoTerminal = async () => assert.doesNotMatch(await text(), /terminal/);
		await board.goto(`${relay}/#token=token-of-support&session=${id}`);
		for (const words of [/^hello$/, "re: hello", /^refund$/]) await shows(words);
		for (const words of ["Refund 5 euros?", "Waiting for alice"]) await shows(words, "body");
		await checkNoTerminal();

		await page.approve();
		await shows("Answered in the application, by somebody who claims to be “alice”");
		await shows("Refunded.");
		await checkNoTerminal();

		const done = page.send("refund 500");
		await board.getByRole("button", { name: "Allow", exact: true }).click();
		await done;
		assert.deepEqual([textOf(page), logOf(id).refunds], ["Refunded.", 2]);
		await shows("Allowed by support");
		await until(async () => /Tokens\s+535\b/.test(await text())); // five calls of the agent
	},
});
