// Scenarios for finished and failed runs, names, and a proxy in front.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitConnection, awaitText, button, checkAccessible, newProfile, openBoard, openTab, press, row, type } from "./tab.mjs";

/** @typedef {import("playwright-core").Page} Page */

const script = "<img src=x onerror=alert(1)>";
const closing = "Shall I round half up or half to even?";
const uuid = /[\da-f]{8}-[\da-f]{4}-/;
const openCodeID = "ses_d51867609ffeZB7Jn19U6oel9R";
const claude = { agent: "claude-code" };

/** @param {Page} page @param {string} session */
const entry = (page, session) => page.locator(`[data-run="${session}"]:visible`);

/** @param {Page} page @param {number} n */
const awaitEntries = (page, n) => until(async () => (await page.locator("[data-run]:visible").count()) === n);

/** @param {Page} page @param {string} session */
const visit = (page, session) => page.evaluate((hash) => (location.hash = hash), session && `session=${session}&fleet=blue`);

// Covers R2160, R2161, R2162, R2163, R2164, R2165, R2166, R2167, R2168 and R2169.
export async function runsEndInTheInbox() {
	const agent = await connect();
	const [done, broke, quiet, fresh] = Array.from({ length: 4 }, () => crypto.randomUUID());
	const first = agent.start(done, claude, { label: "main" });
	first.emit("x.sluice.session.titled", { title: `Move checkout ${script}` });
	first.emit("run.finished", { summary: `## I have moved checkout.\nSee \`cart.go\` and [this](https://a.example).\n${"- One more module keeps its retries.\n".repeat(30)}${script}\n${closing}` });
	agent.start(broke, { agent: "codex" }).emit("run.failed", { reason: "rate_limit", error: { message: `429 ${script}` } });
	(await connect({ accepts: ["control.cancel"] })).start(quiet, { ...claude, capture: "metadata" }).emit("run.finished", {});
	agent.send({ aep: "0.1", id: "e1", type: "session.started", time: new Date(), source: "aep://laptop/agent/coder", ...claude, session: fresh, seq: 0 });
	agent.start(openCodeID, { agent: "wrapper" });
	agent.start("ci.otel").emit("run.finished", {});
	agent.start("helper", {}, { parent: { session: done } }).emit("run.finished", { summary: "For my parent." });
	await agent.flush();
	const page = await openBoard();
	await awaitEntries(page, 3);
	await awaitText(entry(page, done), `${script}\n${closing}`);
	assert.doesNotMatch(await entry(page, done).innerText(), /I have moved/);
	await press(button(entry(page, done), "Show the whole text"));
	await awaitText(entry(page, done), "I have moved checkout.");
	assert.match(await entry(page, done).locator(".said-text").innerText(), /^I have moved checkout\.\nSee cart\.go and \[this\]\(https:\/\/a\.example\)\.\n•\sOne more/);
	await awaitText(entry(page, broke), `429 ${script}`);
	await awaitText(entry(page, quiet), "sluice adapter install claude-code --capture redacted");
	assert.equal(await entry(page, quiet).getByRole("textbox").count(), 0);
	await awaitText(row(page, broke), "Last run failed: rate limit");
	await awaitText(row(page, fresh), /^Claude Code, .*\d\d:\d\d/);
	await awaitText(row(page, fresh), "Idle");
	await awaitText(row(page, openCodeID), /^wrapper/);
	assert.doesNotMatch(await page.locator("body").innerText(), uuid);
	assert.equal(await page.locator("main img[src=x]").count(), 0);
	await checkAccessible(page);
	await page.getByLabel("Search").fill("move checkout");
	const awaitFound = (/** @type {number} */ n) => until(async () => (await page.locator("[data-session]:visible").count()) === n);
	await awaitFound(1);
	await press(page.locator("#states button", { hasText: "Idle" }));
	await page.reload();
	await awaitConnection(page, "live");
	await awaitText(page.locator("#states [aria-pressed=true]"), "Idle");
	assert.equal(await page.getByLabel("Search").inputValue(), "move checkout");
	await awaitFound(1);
	assert.doesNotMatch(page.url(), /checkout/);
	await press(page.locator("#states [aria-pressed=true]"));

	// A refused instruction returns to its box, and the entry leaves when the agent goes on.
	const box = entry(page, done).getByLabel("Next instruction");
	await type(box, "Half to even.");
	await press(button(entry(page, done), "Say"));
	first.emit("control.rejected", { reason: "busy" }, { cause: (await agent.nextCommand()).id });
	await until(async () => (await box.inputValue()) === "Half to even.");
	await press(button(entry(page, done), "Say"));
	const said = await agent.nextCommand();
	assert.deepEqual([said.type, said.session, said.data], ["x.sluice.control.instruct", done, { text: "Half to even." }]);
	first.accept(said);
	const wrapped = "<task-notification>\n<summary>Stop hook feedback</summary>\n</task-notification>\n<system-reminder>\nStop hook blocking error from command \"Stop\": ";
	first.emit("run.started", { prompt: `${wrapped}Your operator sent this message through Sluice:\n\nHalf to even.\n\n</system-reminder>` }, { run: "r2" });
	await awaitEntries(page, 2);

	await visit(page, done);
	await awaitText(page.locator("#entries"), /^Half to even\.$/);
	await awaitText(page.locator("#entries"), closing);
	assert.equal(await page.locator("#entries").getByText(/^Half to even\.$/).count(), 1, "the prompt repeats the instruction");
	await button(page, "Stop").waitFor();
	await visit(page, broke);
	await awaitText(page, `Last run failed: 429 ${script}`);
	assert.equal(await button(page, "Stop").count(), 0);
	assert.doesNotMatch(await page.locator("body").innerText(), uuid);
	first.ask(permission("git push"));
	await button(page, "Inbox 1").waitFor();
	assert.doesNotMatch(await page.locator("body").innerText(), /Nobody is waiting/);
	await checkAccessible(page);
	await press(button(page, "Inbox 1"));
	await awaitEntries(page, 2);

	// The second tap of a double tap meets the entry that has moved up.
	const taken = await page.evaluate(() => {
		const clears = () => [...document.querySelectorAll("[data-run] .clear")];
		/** @type {HTMLElement} */ (clears()[0]).click();
		clears()[0].dispatchEvent(new MouseEvent("click", { bubbles: true, cancelable: true, detail: 1 }));
		return clears().length;
	});
	assert.equal(taken, 1);
	await page.reload();
	await awaitEntries(page, 1);

	// The end of a long paragraph is shown with the short list that follows it.
	const long = "It went well. ".repeat(40);
	for (let i = 0; i < 25; i++) agent.start(`s${i}`).emit("run.finished", { summary: `${long}Reply ${i}\n- Yes\n- No` }, { time: new Date(Date.now() + 1000 * (i + 1)) });
	await awaitText(page, "20 of 26");
	await awaitText(page, "Reply 5");
	await awaitEntries(page, 20);
	const wall = await openBoard("token=secret-wall");
	await awaitEntries(wall, 20);
	assert.equal(await wall.getByLabel("Next instruction").filter({ visible: true }).count(), 0);
	await press(button(page, "Clear all"));
	await awaitEntries(page, 0);
	assert.match(await page.evaluate(() => Object.values(localStorage).join()), /^\[(\d+,){26}\d+\]$/);
}

// Covers R2170.
export async function proxyIsNotTheRelay() {
	const agent = await connect();
	agent.start("s1");
	await agent.flush();
	const profile = await newProfile();
	/** @type {Parameters<import("playwright-core").Route["fulfill"]>[0]} */
	let answer;
	/** @type {import("playwright-core").WebSocketRoute | undefined} */
	let open;
	await profile.route(/\/(sessions|healthz)/, (route) => (answer ? route.fulfill(answer) : route.fallback()));
	await profile.routeWebSocket(/socket/, (socket) => {
		open = socket;
		return answer ? socket.close() : void socket.connectToServer();
	});
	const page = await openTab("token=secret-blue", profile);
	const reload = button(page, "Reload and sign in");
	for (const given of [
		{ status: 302, headers: { Location: "/sign-in" } },
		{ status: 200, contentType: "text/html", body: "<h1>Sign in</h1>" },
		{ status: 401, json: { detail: "no cookie" } },
		{ status: 403, contentType: "text/html", body: "<h1>Forbidden</h1>" },
	]) {
		// An open socket outlives the proxy's sign-in, but a new one is refused.
		await awaitConnection(page, "live");
		answer = given;
		await visit(page, "s1");
		await awaitText(page, "a proxy answered in the relay’s place");
		await reload.waitFor();
		await visit(page, "");
		const asked = page.waitForRequest(/sessions\?check/);
		await open?.close();
		await asked;
		await awaitConnection(page, "lost");
		await awaitText(page, "Your sign-in there has probably expired.");
		if (given.status === 403) await checkAccessible(page);
		answer = undefined;
	}
	await awaitConnection(page, "live"); // so it has kept its token
	assert.equal(await reload.count(), 0);
}
