// Scenarios for the switch "Notify this device". Chromium subscribes only at Google's
// service, so a stand-in subscribes at the test's. Firefox runs the real thing.
import assert from "node:assert/strict";
import { createECDH, randomBytes } from "node:crypto";
import { pushService, relay, tell, until } from "./setup.mjs";
import { awaitConnection, awaitText, button, checkAccessible, newProfile, openTab, press } from "./tab.mjs";

/** @typedef {import("playwright-core").Page} Page */

/** @param {Page} page */
const toggle = (page) => page.getByRole("switch", { name: "Notify this device" });

/** Returns a phone whose owner gives this answer when the browser asks. @param {NotificationPermission} answer */
async function newPhone(answer = "granted") {
	const profile = await newProfile({ width: 390 });
	const keys = { p256dh: createECDH("prime256v1").generateKeys("base64url"), auth: randomBytes(16).toString("base64url") };
	await profile.addInitScript(({ answer, keys, pushService }) => {
		const current = () => {
			const endpoint = localStorage.getItem("endpoint");
			return endpoint && { endpoint, toJSON: () => ({ keys }), unsubscribe: async () => localStorage.removeItem("endpoint") };
		};
		const subscribe = async () => {
			localStorage.setItem("endpoint", `${pushService}/${crypto.randomUUID()}`);
			return current();
		};
		const requestPermission = async () => {
			localStorage.setItem("permission", answer);
			return answer;
		};
		Object.assign(window.PushManager?.prototype ?? {}, { subscribe, getSubscription: async () => current() });
		Object.assign(Notification, { requestPermission });
		Object.defineProperty(Notification, "permission", { get: () => localStorage.getItem("permission") ?? "default" });
	}, { answer, keys, pushService });
	return profile;
}

/**
 * Does something, and returns the request about a real device that the relay then accepts.
 * @param {Page} page @param {string} method @param {() => unknown} action
 */
async function sent(page, method, action) {
	const answered = page.waitForResponse((r) => r.ok() && r.request().method() === method && !!r.request().postData()?.includes(pushService));
	await action();
	return (await answered).request().postDataJSON();
}

/** @param {Page} page */
async function turnOn(page) {
	const device = await sent(page, "POST", () => press(toggle(page), "Space"));
	await awaitText(page, "Notifications are on.");
	return device;
}

export async function deviceIsNotified() {
	const phone = await newPhone();
	const page = await openTab("token=secret-blue", phone);
	const keep = page.getByRole("checkbox", { name: "Stay signed in" });
	await awaitText(page, "It keeps you signed in.");
	const device = await turnOn(page);
	assert(await keep.isChecked());
	await awaitText(page, "It ends when you sign out.");
	const chosen = { ...device, failed: true };
	assert.deepEqual(await sent(page, "POST", () => press(page.getByLabel("Failed runs"), "Space")), chosen);
	await awaitText(page, "Saved.");
	await press(button(page, "Send a test"));
	await awaitText(page, "The push service answered 201: <b>queued</b>.");
	await checkAccessible(page);

	// It registers at each visit, and after the relay's restart.
	assert.deepEqual(await sent(page, "POST", () => page.reload()), chosen);
	tell("kill");
	await awaitConnection(page, "lost");
	assert.deepEqual(await sent(page, "POST", () => tell("start")), chosen);

	// The browser has dropped the subscription, and the token expires.
	await page.evaluate(() => localStorage.removeItem("endpoint"));
	await page.route("**/devices", async (route) => {
		if (route.request().method() !== "POST") return route.fallback();
		return route.fulfill({ response: await route.fetch(), json: { until: "2099-06-15T12:00:00Z", durable: false } });
	});
	const renewed = await sent(page, "POST", () => page.reload());
	assert(renewed.endpoint !== device.endpoint && renewed.failed);
	await awaitText(page, /your sign-in expires: Jun 1\d, 2099 .* After a restart of the relay, open this page again/);
	await page.unrouteAll();

	// Asking for less ends the endpoint, which other nodes may know.
	const less = page.waitForResponse((r) => r.ok() && r.request().method() === "POST" && r.request().postDataJSON().endpoint !== renewed.endpoint);
	assert.deepEqual(await sent(page, "DELETE", () => press(page.getByLabel("Failed runs"), "Space")), { endpoint: renewed.endpoint });
	const last = (await less).request().postDataJSON();
	assert(!last.failed);
	await awaitText(page, "Saved.");

	// Another token's tab leaves the device alone.
	const other = await openTab("token=secret-wall", phone);
	await awaitText(other, "replaces the sign-in");
	assert(!(await toggle(other).isChecked()));
	await other.close();

	assert.deepEqual(await sent(page, "DELETE", () => press(toggle(page), "Space")), { endpoint: last.endpoint });
	await awaitText(page, "Notifications are off.");
	for (const end of [() => press(keep, "Space"), () => press(button(page, "Sign out"))]) {
		const { endpoint } = await turnOn(page);
		assert.deepEqual(await sent(page, "DELETE", end), { endpoint });
		await until(async () => !JSON.stringify(await phone.storageState()).match(/secret-|endpoint/));
		if (await toggle(page).isVisible()) await awaitText(page, "It keeps you signed in.");
	}
	await page.getByLabel("Invitation or token").waitFor();
	await switchSaysWhyNot();
	await installedPageSignsIn();
}

/** @param {Page} page @param {string} reason */
async function awaitUnavailable(page, reason) {
	await awaitText(page, reason);
	await until(() => toggle(page).isDisabled());
	assert(!(await toggle(page).isChecked()));
}

async function switchSaysWhyNot() {
	const denied = await openTab("token=secret-blue", await newPhone("denied"));
	await press(toggle(denied), "Space");
	await awaitUnavailable(denied, "Notifications are blocked for this site.");
	assert(!(await denied.getByRole("checkbox", { name: "Stay signed in" }).isChecked()));
	await checkAccessible(denied);

	const plain = await newProfile();
	await plain.addInitScript(() => Object.defineProperty(window, "isSecureContext", { value: false }));
	await awaitUnavailable(await openTab("token=secret-blue", plain), "need an https address");
}

async function installedPageSignsIn() {
	const safari = await newProfile({ width: 390 });
	await safari.grantPermissions(["clipboard-read", "clipboard-write"]);
	await safari.addInitScript(() => {
		Reflect.deleteProperty(window, "PushManager");
		Object.defineProperties(navigator, { userAgent: { value: "iPhone" }, maxTouchPoints: { value: 5 } });
	});
	const tab = await openTab("token=secret-blue", safari);
	await awaitUnavailable(tab, "Add to Home Screen");
	await press(button(tab, "Copy sign-in"));
	await awaitText(tab, "Copied.");
	await checkAccessible(tab);

	const devtools = await safari.newCDPSession(tab);
	const { errors, manifest } = await devtools.send("Page.getAppManifest");
	assert.deepEqual([errors, manifest.startUrl, manifest.scope], [[], `${relay}/`, `${relay}/`]);

	const homeScreen = await newPhone();
	await homeScreen.grantPermissions(["clipboard-read", "clipboard-write"]);
	await homeScreen.addInitScript(() => Object.assign(navigator, { standalone: true }));
	const page = await openTab("", homeScreen);
	await button(page, "Paste sign-in").waitFor();
	await checkAccessible(page);
	await press(button(page, "Paste sign-in"));
	await awaitConnection(page, "live");
	assert(await page.getByRole("checkbox", { name: "Stay signed in" }).isChecked());
}

export async function relayDoesNotNotify() {
	await awaitUnavailable(await openTab("token=secret-blue", await newPhone()), "SLUICE_PUSH");
}
