// Answers the three questions of board_test.go on a phone. Prints "answered", or
// what went wrong.
import { chromium } from "playwright-core";

/** @type {Record<"devtools" | "board", string>} */
const { devtools, board } = JSON.parse(process.argv[2] ?? "");
const browser = await chromium.connectOverCDP(devtools);
const page = await browser.newPage({ viewport: { width: 400, height: 800 }, hasTouch: true, isMobile: true });

/** @param {string} text */
const card = (text) => page.locator("[data-question]", { hasText: text }).filter({ hasText: "shop" }).filter({ hasText: "alice" });

/**
 * @param {string} question part of its text
 * @param {string} name of a button
 */
async function answer(question, name) {
	await card(question).getByRole("button", { name, exact: true }).tap();
	await card(question).getByText("taken effect").waitFor();
}

page.setDefaultTimeout(45_000);
try {
	await page.goto(board);
	await answer("touch ~/allowed", "Allow");
	await answer("touch ~/denied", "Deny");
	await card("Which colour?").getByRole("radio", { name: "Blue" }).tap();
	await answer("Which colour?", "Send");
	console.log(JSON.stringify("answered"));
} catch (error) {
	console.log(JSON.stringify(`${error}\n${await page.locator("body").ariaSnapshot()}`));
}
