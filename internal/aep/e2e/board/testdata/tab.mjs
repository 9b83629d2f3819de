// Browser tabs that show the board, and what a person does in them.
import assert from "node:assert/strict";
import axe from "axe-core";
import { chromium } from "playwright-core";
import { devtools, patience, problems, relay, until } from "./setup.mjs";

/** @typedef {import("playwright-core").Page} Page */
/** @typedef {import("playwright-core").Locator} Locator */

const browser = await chromium.connectOverCDP(devtools);

/** @type {import("playwright-core").BrowserContext[]} */
const profiles = [];

/** Returns a phone's browser without stored data. stopClock needs hasOwnClock. */
export async function newProfile({ hasOwnClock = false, isMobile = false, deviceScaleFactor = 1, width = 400, timezoneId = "UTC" } = {}) {
	const profile = await browser.newContext({ viewport: { width, height: 800 }, hasTouch: true, isMobile, deviceScaleFactor, timezoneId });
	profile.setDefaultTimeout(patience);
	if (hasOwnClock) await profile.clock.install();
	profiles.push(profile);
	return profile;
}

/**
 * Opens the board in a new tab.
 * @param {string} fragment
 * @param {import("playwright-core").BrowserContext} [profile]
 */
export async function openTab(fragment, profile) {
	const page = await (profile ?? (await newProfile())).newPage();
	page.on("pageerror", (error) => problems.push(`script error: ${error.stack}`));
	page.on("request", (request) => {
		const url = request.url();
		if (!url.startsWith(`${relay}/`) || url.includes("secret-")) problems.push(`request for ${url}`);
	});
	page.on("console", (message) => {
		// Chromium logs policy violations as errors, and also the refusals that scenarios cause.
		const refusal = /^WebSocket connection|status of 40[13]|net::ERR_/.test(message.text()) || ["usage", "questions"].some((path) => message.location().url.startsWith(`${relay}/${path}?`));
		if (message.type() === "error" && !refusal) problems.push(`${message.text()} at ${message.location().url}`);
	});
	await page.addInitScript(() => {
		/** @type {WebSocket[]} */
		const sockets = [];
		window.WebSocket = class extends WebSocket {
			/** @param {ConstructorParameters<typeof WebSocket>} args */
			constructor(...args) {
				super(...args);
				if (sockets.some((socket) => socket.readyState <= this.OPEN)) console.error("a second WebSocket");
				sockets.push(this);
			}
		};
	});
	await page.goto(`${relay}/#${fragment}`);
	return page;
}

/** Opens the board in a new profile, and waits until it is live. */
export async function openBoard(fragment = "token=secret-blue", options = {}) {
	const page = await openTab(fragment, await newProfile(options));
	await awaitConnection(page, "live");
	return page;
}

export const closeTabs = () => Promise.all(profiles.map((profile) => profile.close()));

export const describeTabs = () =>
	Promise.all(profiles.flatMap((profile) => profile.pages()).map(async (page) => {
		const content = await page.locator("body").ariaSnapshot({ timeout: 5000 }).catch(String);
		return `The tab at ${page.url()}:\n${content.slice(0, 4000)}`;
	}));

/** @type {(page: Page, state: "live" | "outdated" | "lost") => Promise<void>} */
export const awaitConnection = (page, state) => page.locator(`body[data-connection=${state}]`).waitFor();

/** Takes a tab's network away while something happens. @param {Page} page @param {() => Promise<unknown>} meanwhile */
export async function whileOffline(page, meanwhile) {
	await page.context().setOffline(true);
	await awaitConnection(page, "lost");
	await meanwhile();
	await page.context().setOffline(false);
	await awaitConnection(page, "live");
}

/** Reports whether a control is on the screen, and no part of it is below another element. @param {Locator} control */
export const isUncovered = (control) => control.evaluate((element) => {
	const { left, top, width, height } = element.getBoundingClientRect();
	const shares = [0.1, 0.5, 0.9];
	return shares.every((x) => shares.every((y) => element.contains(document.elementFromPoint(left + x * width, top + y * height))));
});

/**
 * Moves the tab's clock ten seconds ahead, and stops its timers.
 * @param {Page} page
 */
export const stopClock = async (page) => page.clock.pauseAt((await page.evaluate(() => Date.now())) + 10_000);

/** @type {(page: Page, id: string) => Locator} */
export const card = (page, id) => page.locator(`[data-question="${id}"]:visible`);

/** @type {(page: Page, session: string) => Locator} */
export const row = (page, session) => page.locator(`[data-session="${session}"]:visible`);

/** @type {(scope: Page | Locator, name: string | RegExp) => Locator} */
export const button = (scope, name) => scope.getByRole("button", { name, exact: true });

/** @type {(scope: Page | Locator, text: string | RegExp) => Promise<void>} */
export const awaitText = (scope, text) => scope.getByText(text).filter({ visible: true }).first().waitFor();

/** Scrolls up a session's page until it has a text. @type {(page: Page, text: string) => Promise<void>} */
export const scrollBackTo = (page, text) => until(() => page.evaluate((wanted) => {
	const isThere = document.querySelector("#entries")?.textContent?.includes(wanted);
	if (!isThere) scrollTo(0, 0);
	return isThere;
}, text));

/** @type {(page: Page, count: number) => Promise<void>} */
export const awaitTitle = (page, count) => until(async () => Number(/\d+/.exec(await page.title()) ?? 0) === count);

/** @param {Locator} target */
export const hasFocus = (target) => target.evaluate((element) => element === document.activeElement);

/**
 * Presses Tab until the target has the focus, which must be visible.
 * @param {Locator} target
 */
export async function tabTo(target) {
	await until(() => target.isEnabled());
	// One reading for both, because the focus can move between two.
	const outlineInFocus = () => target.evaluate((element) => element.matches(":focus") && getComputedStyle(element).outlineStyle);
	let outline = await outlineInFocus();
	for (let presses = 0; !outline; presses++) {
		assert(presses < 100, `Tab does not reach ${target}`);
		await target.page().keyboard.press("Tab");
		outline = await outlineInFocus();
	}
	assert.notEqual(outline, "none", `${target} does not show the focus`);
}

/**
 * Goes to the target by keyboard, and presses a key.
 * @param {Locator} target
 */
export async function press(target, key = "Enter") {
	await tabTo(target);
	await target.press(key);
}

/**
 * Goes to a field by keyboard, and types.
 * @param {Locator} field
 * @param {string} text
 */
export async function type(field, text) {
	await tabTo(field);
	await field.page().keyboard.insertText(text);
}

/**
 * Checks that the page fits its width and passes axe-core, in light and dark.
 * @param {Page} page
 */
export async function checkAccessible(page) {
	assert(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), "the page scrolls sideways");
	await page.evaluate(axe.source);
	for (const colorScheme of /** @type {const} */ (["dark", "light"])) {
		await page.emulateMedia({ colorScheme, reducedMotion: "reduce" });
		// A card that has just moved is dimmed, and fades back.
		await until(() => page.evaluate(() => !document.querySelector("[aria-disabled=true]") && document.getAnimations().length === 0));
		// Only the colours differ between the two.
		const runOnly = colorScheme === "dark" ? ["color-contrast", "link-in-text-block"] : undefined;
		/** @type {axe.AxeResults} */
		const { violations } = await page.evaluate(`axe.run(${JSON.stringify({ runOnly, preload: false, resultTypes: ["violations"] })})`);
		const found = violations.flatMap(({ id, nodes }) => nodes.map((node) => `${id}: ${node.html}: ${node.failureSummary}`));
		assert.deepEqual(found, [], `axe-core, ${colorScheme}:\n${found.join("\n")}`);
	}
}
