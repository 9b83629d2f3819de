// Scenarios for the end of a sign-in.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { relay, tell, until } from "./setup.mjs";
import { awaitConnection, awaitText, button, card, checkAccessible, isUncovered, newProfile, openTab, press } from "./tab.mjs";

/** @import {Page} from "./tab.mjs" */

/** Waits for the sign-in form, and checks that the tab holds nothing of its sign-in. @param {Page} page */
async function awaitEmptied(page) {
	await page.getByLabel("Invitation or token").waitFor();
	const held = await page.evaluate(() => document.documentElement.outerHTML + JSON.stringify([sessionStorage, localStorage]));
	assert.doesNotMatch(held, /private|secret-blue/);
	assert.equal(await page.locator("#search").inputValue(), "");
}

export async function signingOutEndsEveryTab() {
	const question = (await connect()).start("s1").ask(permission("make private"));
	const profile = await newProfile();
	const away = await openTab("token=secret-blue", profile);
	await away.locator("#keep").check();
	await away.goto("about:blank");
	const [second, third, other] = [await openTab("session=s1", profile), await openTab("", profile), await openTab("token=secret-wall", profile)];
	await second.getByLabel("Message to the agent").fill("private words");
	await third.getByLabel("Search").fill("private search");

	// To stop keeping the token signs nobody out.
	await third.locator("#keep").uncheck();
	await until(async () => !(await second.locator("#keep").isChecked()));
	await second.reload();
	await button(card(second, question), "Allow").waitFor();
	await third.locator("#keep").check();

	await press(button(third, "Sign out"));
	await away.goto(relay);
	for (const page of [second, third, away]) await awaitEmptied(page);
	await other.reload();
	await card(other, question).waitFor();
}

export async function aRevokedSignInKeepsNothing() {
	const agent = await connect();
	agent.start("s1", { sluiceproject: "private" }).ask(permission("make private"));
	const page = await openTab("token=secret-blue&session=s1");
	await page.getByLabel("Message to the agent").fill("private words");
	agent.socket.close(); // it has the same token
	tell("revoke");
	await awaitText(page, "Your access has ended.");
	await awaitEmptied(page);
	await page.getByLabel("Invitation or token").fill("secret-wall");
	await page.keyboard.press("Enter");
	await awaitConnection(page, "live");
}

export async function theBannerLeavesSignOutFree() {
	const agent = await connect();
	for (let i = 0; i < 4; i++) agent.start(`s${i}`).ask(permission("make private"));
	for (const [width, place] of /** @type {const} */ ([[360, ""], [360, "&session=s0"], [1280, ""]])) {
		const profile = await newProfile({ width });
		let isDown = false;
		await profile.routeWebSocket(/socket/, (socket) => (isDown ? socket.close() : void socket.connectToServer()));
		const page = await openTab(`token=secret-blue${place}`, profile);
		await awaitConnection(page, "live");
		assert(await page.locator("#trouble").isHidden());
		isDown = true;
		await profile.setOffline(true);
		await awaitConnection(page, "lost");
		await profile.setOffline(false);
		await page.evaluate(() => scrollTo(0, 0));
		assert(await isUncovered(page.locator("#lost")), "the banner is out of sight");
		if (place) await checkAccessible(page);
		await page.evaluate(() => scrollTo(0, document.body.scrollHeight));
		assert(await isUncovered(button(page, "Sign out")));
		await button(page, "Sign out").click();
		await awaitEmptied(page);
		await page.close();
	}
}
