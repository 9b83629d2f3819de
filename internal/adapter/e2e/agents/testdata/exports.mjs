// Looks for the sessions of otlp_relay_test.go on the board. Prints "shown", or
// what went wrong.
import { chromium } from "playwright-core";

/** @type {Record<"devtools" | "board" | "tokens" | "cost", string>} */
const { devtools, board, tokens, cost } = JSON.parse(process.argv[2] ?? "");
const browser = await chromium.connectOverCDP(devtools);
const page = await browser.newPage();

/** @param {string} agent */
const row = (agent) => page.locator('[data-project="shop"] [data-session]', { hasText: agent }).filter({ hasText: "alice" });

page.setDefaultTimeout(30_000);
try {
	await page.goto(board);
	await page.locator("#usage-month", { hasText: tokens }).waitFor();
	await row("claude-code").getByText(cost).waitFor();
	for (const [agent, tool] of Object.entries({ "claude-code": "Bash", codex: "exec_command" })) {
		await row(agent).getByRole("link").click();
		await page.getByText(tool).filter({ visible: true }).first().waitFor();
		await page.goBack();
	}
	console.log(JSON.stringify("shown"));
} catch (error) {
	console.log(JSON.stringify(`${error}\n${await page.locator("body").ariaSnapshot()}`));
}
