// Scenarios for what is the user's own: its place on the page, and what happens to it while she is away.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitConnection, awaitText, button, card, checkAccessible, newProfile, openBoard, openTab, press, row, stopClock } from "./tab.mjs";

/** @import {Locator, Page} from "./tab.mjs" */

const hour = 3_600_000;
const steps = Array.from({ length: 70 }, (_, i) => `${i + 1}. Convert module ${i + 1} to cents, and update its tests and callers.`);
const planText = `# Move to cents\n${steps.join("\n")}`;
const plan = { ...permission(""), prompt: `Plan — ${planText}`, command: { start: 7, end: 7 + planText.length, format: "markdown" } };

/** @param {Page} page @param {string} name */
const order = (page, name) => page.locator(`[data-${name}]:visible`).evaluateAll((all, key) => all.map((element) => element.dataset[key]), name);

/** @param {Page} page @param {string} session */
const entry = (page, session) => page.locator(`[data-run="${session}"]:visible`);

/** @param {Locator} target */
const topOf = async (target) => (await target.boundingBox())?.y ?? Infinity;

/**
 * Returns a profile whose rows pass through a function, because the relay's clock cannot be moved.
 * @param {(frame: any) => object | undefined} change returns nothing to drop the row
 */
async function profileWithRows(change) {
	const profile = await newProfile({ hasOwnClock: true });
	await profile.routeWebSocket(/socket/, (socket) => socket.connectToServer().onMessage((message) => {
		const frame = JSON.parse(String(message));
		const changed = frame.type === "row" ? change(frame) : frame;
		if (changed) socket.send(JSON.stringify(changed));
	}));
	return profile;
}

export async function mineComeFirst() {
	const [alice, bob] = await Promise.all(["alice", "bob"].map((name) => connect({ token: `secret-${name}-adapter` })));
	const theirs = Array.from({ length: 5 }, (_, i) => bob.start(`bob${i}`).ask(plan));
	alice.start("a-old", { sluiceproject: "api" }).emit("run.failed", { error: { message: "API Error: 400" } });
	alice.start("b-new", { sluiceproject: "wiki" }).emit("run.finished", { summary: "Done." });
	const session = alice.start("c-asks");
	session.emit("x.sluice.usage.reported", { cost: { total: 3, currency: "USD" } });
	const long = session.ask(plan);
	await Promise.all([alice.flush(), bob.flush()]);
	const profile = await profileWithRows((frame) => (frame.session === "a-old" ? { ...frame, since: new Date(Date.now() - hour) } : frame));
	const page = await openTab("token=secret-alice", profile);
	await awaitText(page.locator("#account"), "alice");
	for (const name of ["a-old", "b-new"]) await entry(page, name).waitFor();
	assert.deepEqual((await order(page, "session")).slice(0, 4), ["c-asks", "b-new", "a-old", "bob0"]);
	assert.deepEqual(await order(page, "run"), ["a-old", "b-new"]);
	assert(await topOf(entry(page, "a-old")) < 1600, "her failed run is not within two screens");
	assert.equal(await button(page, /Allow/).count(), 0);

	const push = { ...permission("git push"), away_ms: 540_000 };
	const brief = session.ask({ ...push, expires_at: new Date(Date.now() + 240_000) });
	await awaitText(card(page, brief), /^[23] min left$/);
	await awaitText(card(page, brief), "sluice adapter away allows 9 min.");
	assert.deepEqual((await order(page, "question")).slice(0, 2), [brief, long]);
	assert(await card(page, long).locator(".away").isHidden());
	await checkAccessible(page);

	// She follows that advice, so the adapter repeats the question with a later end.
	session.emit("attention.requested", { ...push, expires_at: new Date(Date.now() + 540_000) }, { id: brief, severity: "notice" });
	await page.getByText(/^[78] min left$/).waitFor();
	assert.equal(await card(page, brief).count(), 1);
	assert(await card(page, brief).locator(".away").isHidden());

	await press(button(card(page, long), "Show the whole plan"));
	await press(button(card(page, long), "Allow"));
	assert.equal((await alice.nextCommand()).subject, long);
	await press(button(page.locator("#inbox"), "Show more (2)"));
	await press(button(card(page, theirs[4]), "Show"));
	await awaitText(card(page, theirs[4]), "Convert module 70");
	assert.equal(await button(card(page, theirs[4]), "Allow").count(), 0);

	await page.setViewportSize({ width: 1400, height: 900 });
	await awaitText(page.locator("#account"), "Signed in as");
	await awaitText(page.locator("#usage"), "$3.00");
	assert(await topOf(page.locator("#usage")) > await topOf(row(page, "bob4")));
}

export async function teammatesInterrupt() {
	const alice = await connect({ token: "secret-alice-adapter" });
	const [paused, stopped, own, escaped] = ["paused", "stopped", "own", "escaped"].map((name) => alice.start(name));
	own.emit("run.cancelled", { by: "control" }, { sluiceby: "alice" });
	escaped.emit("run.cancelled", { by: "user" });
	stopped.emit("run.cancelled", { by: "control", reason: "Wrong branch" }, { sluiceby: "bob" });
	paused.emit("progress.status", undefined, { subject: "paused", sluiceby: "bob" });
	await alice.flush();
	const page = await openBoard("token=secret-alice");
	await awaitText(entry(page, "paused"), "Paused by bob.");
	for (const text of ["Stopped by bob.", "Wrong branch"]) await awaitText(entry(page, "stopped"), text);
	await checkAccessible(page);
	assert.deepEqual(await order(page, "run"), ["paused", "stopped"]);

	await press(button(page, "Clear all"));
	await entry(page, "stopped").waitFor({ state: "hidden" });
	await press(button(entry(page, "paused"), "Resume"));
	const resume = await alice.nextCommand();
	assert.deepEqual([resume.type, resume.session], ["control.resume", "paused"]);
	paused.emit("progress.status", undefined, { subject: "resumed", cause: resume.id });
	await entry(page, "paused").waitFor({ state: "hidden" });
	paused.emit("progress.status", undefined, { subject: "paused", sluiceby: "carol" });
	await awaitText(entry(page, "paused"), "Paused by carol.");

	// A call of "sluice ask" has no run.
	for (const [name, sluiceby] of [["answered", ""], ["withdrawn", "alice"], ["cut", "bob"]]) {
		const ask = alice.open(name, { agent: "ask", run: undefined });
		if (sluiceby) ask.emit("progress.status", { phase: "stopped" }, { subject: "stopped", sluiceby });
		ask.emit("session.ended");
	}
	await alice.flush();
	await page.reload();
	await awaitText(entry(page, "cut"), "Stopped by bob.");
	await entry(page, "paused").waitFor();
	assert.deepEqual(await order(page, "run"), ["paused", "cut"]);
	await press(button(entry(page, "cut"), "Clear"));
	await entry(page, "cut").waitFor({ state: "hidden" });
}

export async function earlierSessionsAreFound() {
	const agent = await connect();
	for (let i = 0; i < 520; i++) {
		const session = agent.start(`old${i}`, {}, { label: i === 0 ? "Migrate the orders" : `Job ${i}` });
		session.emit("session.ended");
	}
	await agent.flush();
	// The page itself drops their rows, because a route would take each of them through this script.
	const profile = await newProfile();
	await profile.addInitScript(() => {
		window.WebSocket = class extends WebSocket {
			/** @param {ConstructorParameters<typeof WebSocket>} args */
			constructor(...args) {
				super(...args);
				this.addEventListener("message", (message) => {
					const frame = JSON.parse(message.data);
					if (frame.type === "row" && frame.session.startsWith("old")) message.stopImmediatePropagation();
				});
			}
		};
	});
	const page = await openTab("token=secret-blue", profile);
	await press(button(page, "Show earlier sessions"));
	await row(page, "old519").waitFor();
	await page.locator("#days").getByRole("heading", { name: /day, / }).first().waitFor();
	assert.equal((await order(page, "session")).length, 50);
	await press(button(page.locator("#past"), "Show more"));
	await row(page, "old420").waitFor();

	// The match is beyond the first page, and a search needs no open list.
	agent.start("current");
	await row(page, "current").waitFor();
	await button(page, "Hide earlier sessions").click();
	await page.getByLabel("Search").fill("orders");
	await awaitText(row(page, "old0"), "shop");
	assert.deepEqual(await order(page, "session"), ["old0"]);
	await checkAccessible(page);
	await row(page, "old0").getByRole("link").click();
	await awaitText(page.locator("#session-title"), "Migrate the orders");
	async function awaitFacts() {
		await awaitText(page.locator("#session-state"), "Ended");
		assert.deepEqual(await page.locator("#facts a").allTextContents(), ["shop", "alice", "laptop", "coder"]);
	}
	await awaitFacts();
	await page.reload(); // now no list has been read
	await awaitFacts();
	await page.evaluate(() => (location.hash = "session=unknown&fleet=blue"));
	await awaitText(page, "The relay holds no events of this session.");
	await awaitText(page.locator("#session-state"), "Not listed");
}

export async function aLaptopSleeps() {
	const claude = { agent: "claude-code" };
	const asleep = await connect();
	const [expiring, lasting, applied] = ["expiring", "lasting", "applied"].map((name) => asleep.start(name, claude).ask(permission(`make ${name}`)));
	// The relay takes 90 s to say this of an agent that has gone.
	const unheard = (/** @type {any} */ frame) => ({ ...frame, heard: false, stale_questions: 1, stale: [frame.questions[0].id] });
	const page = await openTab("token=secret-blue", await profileWithRows((frame) => (frame.connected || !frame.questions ? frame : unheard(frame))));
	const commands = [];
	for (const id of [expiring, lasting, applied]) {
		await press(button(card(page, id), "Allow"));
		commands.push(await asleep.nextCommand());
	}
	await stopClock(page);
	await page.clock.resume();
	await awaitText(card(page, applied), "has not confirmed");
	asleep.socket.close();
	await awaitText(card(page, lasting), "laptop is offline. Its agent may still wait");
	assert.doesNotMatch(await card(page, lasting).innerText(), /claiming/);
	await awaitText(page.locator("#inbox-clear"), "laptop is offline.");

	const awake = await connect();
	const back = { ...claude, epoch: 1 };
	awake.start("expiring", back).emit("attention.resolved", { resolution: "dismissed" }, { subject: expiring });
	awake.start("lasting", back);
	awake.start("applied", back).resolve(commands[2]);
	await awaitText(card(page, expiring), "Your answer was not applied.");
	await awaitText(card(page, lasting), "Your answer was not applied: the agent was offline.");
	await awaitText(card(page, applied), "taken effect");
	await press(button(card(page, lasting), "Allow"));
	const again = await awake.nextCommand();
	awake.start("lasting", { ...back, epoch: 2 }).resolve(again);
	await awaitText(card(page, lasting), "taken effect");

	// She may have put her phone away meanwhile.
	await page.reload();
	await awaitConnection(page, "live");
	await awaitText(page.locator("#unapplied"), "Your answer was not applied: the question closed without it.");
	await checkAccessible(page);
	await press(button(page, "Dismiss"));
	await until(() => page.evaluate(() => localStorage.length === 0));
}

// Covers R2165 and R4663.
export async function endedSessionsComeLast() {
	const agent = await connect();
	const [a, b] = ["a", "b", "c"].map((name) => agent.start(name));
	await agent.flush();
	const page = await openBoard();
	const shown = async () => (await order(page, "session")).join(" ");
	await until(async () => (await shown()) === "a b c");
	a.emit("session.ended");
	await until(async () => (await shown()) === "b c a");

	await page.setViewportSize({ width: 1400, height: 900 }); // so that the inbox is beside the list
	await row(page, "b").hover();
	b.emit("run.failed", { reason: "error" });
	b.emit("session.ended");
	await awaitText(row(page, "b"), "Ended");
	assert.equal(await shown(), "b c a");
	assert.equal(await row(page, "b").locator(".failure").innerText(), "Last run failed");
	await page.evaluate(() => (location.hash = "session=c"));
	await page.locator("#fleet").waitFor({ state: "hidden" });
	await page.goBack();
	await page.locator("#fleet").waitFor();
	assert.equal(await shown(), "b c a", "the mouse still rests on the list");
	await page.mouse.move(0, 0);
	await until(async () => (await shown()) === "c a b");
}
