// Scenarios for the switch "Notify this device". Chromium subscribes only at Google's
// service, so a stand-in subscribes at the test's. Firefox runs the real thing.
import assert from "node:assert/strict";
import { createECDH, randomBytes } from "node:crypto";
import { connect, permission } from "./agent.mjs";
import { pushService, relay, tell, until } from "./setup.mjs";
import { awaitConnection, awaitText, button, checkAccessible, newProfile, openTab, press } from "./tab.mjs";

/** @typedef {import("playwright-core").Page} Page */

/** @param {Page} page */
const toggle = (page) => page.getByRole("switch", { name: "Notify this device" });

/** @param {Page} page */
const openPanel = (page) => press(button(page, /^Notifications (on|off|failing)$/));

/** Opens the board, and the switch. @param {string} fragment @param {import("playwright-core").BrowserContext} profile */
async function openSwitch(fragment, profile) {
	const page = await openTab(fragment, profile);
	await openPanel(page);
	return page;
}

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
			localStorage.setItem("endpoint", `${pushService}/${localStorage.getItem("next") ?? ""}${crypto.randomUUID()}`);
			localStorage.removeItem("next");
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
	const page = await openSwitch("token=secret-blue", phone);
	const keep = page.locator("#keep");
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
	await openPanel(page);
	await awaitText(page, /your sign-in expires: Jun 1\d, 2099 .* After a restart of the relay, open this page again/);
	await page.unrouteAll();

	// Asking for less ends the endpoint, which other nodes may know.
	const less = page.waitForResponse((r) => r.ok() && r.request().method() === "POST" && r.request().postDataJSON().endpoint !== renewed.endpoint);
	assert.deepEqual(await sent(page, "DELETE", () => press(page.getByLabel("Failed runs"), "Space")), { endpoint: renewed.endpoint });
	const last = (await less).request().postDataJSON();
	assert(!last.failed);
	await awaitText(page, "Saved.");

	// Another token's tab leaves the device alone.
	const other = await openSwitch("token=secret-wall", phone);
	await awaitText(other, "replaces the sign-in");
	assert(!(await toggle(other).isChecked()));
	await press(button(other, "Close"));
	await press(button(other, "Sign out"));
	await other.getByLabel("Stay signed in on this device").check();
	await other.getByLabel("Invitation or token").fill("secret-wrong");
	await other.keyboard.press("Enter");
	await awaitText(other, "refused");
	const kept = await other.evaluate(() => [localStorage.getItem("sluice-board:/"), localStorage.getItem("endpoint")]);
	assert.deepEqual(kept, ["secret-blue", last.endpoint]);
	await other.close();

	assert.deepEqual(await sent(page, "DELETE", () => press(toggle(page), "Space")), { endpoint: last.endpoint });
	await awaitText(page, "Notifications are off.");
	const stopKeeping = () => press(keep, "Space");
	for (const end of [stopKeeping, () => press(button(page, "Sign out"))]) {
		const { endpoint } = await turnOn(page);
		await press(button(page, "Close"));
		assert.deepEqual(await sent(page, "DELETE", end), { endpoint });
		await until(async () => !JSON.stringify(await phone.storageState()).match(/secret-|endpoint/));
		if (end !== stopKeeping) continue;
		await openPanel(page);
		await awaitText(page, "It keeps you signed in.");
	}
	await page.getByLabel("Invitation or token").waitFor();
	await switchSaysWhyNot();
	await installedPageSignsIn();
}

export async function notificationsLeave() {
	const agent = await connect();
	const session = agent.start("s");
	const [answered, moved] = [session.ask(permission("ls")), session.ask(permission("pwd"))];
	await agent.flush();
	const phone = await newPhone();
	await phone.grantPermissions(["notifications"]);
	const page = await openTab("token=secret-blue", phone);
	const bell = button(page, "Notifications off");
	await bell.waitFor();
	await page.evaluate(() => localStorage.setItem("next", "gone"));
	const box = await bell.boundingBox();
	assert(box && box.y + box.height <= 56 && box.x + box.width <= 390, "the bell is not in the top bar");
	await press(bell);
	const started = phone.waitForEvent("serviceworker");
	const dead = await turnOn(page);
	const worker = await started;

	// The push service ends the subscription, and the browser does not know.
	const headers = { Authorization: "Bearer secret-blue" };
	const test = async () => (await fetch(`${relay}/devices/test`, { method: "POST", headers, body: JSON.stringify(dead) })).json();
	const endpoint = () => page.evaluate(() => localStorage.getItem("endpoint") ?? "");
	const isRegistered = () => page.evaluate(() => JSON.parse(localStorage.getItem("sluice-board-device:/") ?? "{}").endpoint === localStorage.getItem("endpoint"));
	assert.equal((await test()).status, 410);
	await page.reload();
	await until(async () => (await endpoint()) !== dead.endpoint && isRegistered());
	assert.match((await test()).error, /does not know/);

	// The browser ends it. The open board subscribes anew, and closes the worker's notice.
	const shown = async () => String(await worker.evaluate("registration.getNotifications().then((all) => all.map(({ tag }) => tag).sort())"));
	const dispatch = (/** @type {string} */ event) => worker.evaluate(`new Promise((waitUntil) => dispatchEvent(Object.assign(${event}, { waitUntil })))`);
	const change = () => dispatch(`new ExtendableEvent("pushsubscriptionchange")`);
	await page.evaluate(() => {
		localStorage.removeItem("endpoint");
		localStorage.setItem("next", "gone");
	});
	await sent(page, "POST", change);
	await until(async () => (await shown()) === "");
	await openPanel(page);
	await press(button(page, "Send a test"));
	await awaitText(page, "The push service answered 201");
	await page.touchscreen.tap(5, 700);
	await toggle(page).waitFor({ state: "hidden" });
	await button(page, "Notifications on").waitFor();

	// Notifications come while the board is closed. A desktop would drop them after some seconds.
	await page.goto("about:blank");
	await worker.evaluate(`{
		const show = registration.showNotification.bind(registration);
		registration.showNotification = (title, options) => show(title, { ...options, requireInteraction: true });
	}`);
	const fragments = { answered: `#session=s&question=${answered}`, moved: `#session=s&question=${moved}`, questions: "", run: "#session=s" };
	for (const [tag, fragment] of Object.entries(fragments)) {
		await dispatch(`new PushEvent("push", { data: ${JSON.stringify(JSON.stringify({ title: tag, tag, fragment }))} })`);
	}
	await change();
	await until(async () => (await shown()) === "answered,moved,questions,run,subscription");
	const again = session.emit("attention.requested", { kind: "permission", respond_via: ["oob"] }, { cause: moved, severity: "notice" });
	for (const subject of [answered, moved]) session.emit("attention.timeout", undefined, { subject });
	await agent.flush();
	await page.goto(`${relay}/`);
	await until(async () => (await shown()) === "moved,questions,run");
	await page.evaluate(() => Object.defineProperty(document, "hidden", { value: true })); // a hidden tab closes them too
	session.emit("attention.timeout", undefined, { subject: again });
	await until(async () => (await shown()) === "run");
}

/** @param {Page} page @param {string} reason */
async function awaitUnavailable(page, reason) {
	await awaitText(page, reason);
	await until(() => toggle(page).isDisabled());
	assert(!(await toggle(page).isChecked()));
}

async function switchSaysWhyNot() {
	const denied = await openSwitch("token=secret-blue", await newPhone("denied"));
	await press(toggle(denied), "Space");
	await awaitUnavailable(denied, "Notifications are blocked for this site.");
	assert(!(await denied.locator("#keep").isChecked()));
	await checkAccessible(denied);

	const plain = await newProfile();
	await plain.addInitScript(() => Object.defineProperty(window, "isSecureContext", { value: false }));
	await awaitUnavailable(await openSwitch("token=secret-blue", plain), "need an https address");
}

async function installedPageSignsIn() {
	const safari = await newProfile({ width: 390 });
	await safari.grantPermissions(["clipboard-read", "clipboard-write"]);
	await safari.addInitScript(() => {
		Reflect.deleteProperty(window, "PushManager");
		Object.defineProperties(navigator, { userAgent: { value: "iPhone" }, maxTouchPoints: { value: 5 } });
	});
	const tab = await openSwitch("token=secret-blue", safari);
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
	await awaitUnavailable(await openSwitch("token=secret-blue", await newPhone()), "SLUICE_PUSH");
}
