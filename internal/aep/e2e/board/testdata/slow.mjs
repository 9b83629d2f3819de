// Scenarios for a slow link, on which messages come late.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitConnection, awaitText, button, card, newProfile, openTab, press, stopClock } from "./tab.mjs";

/** Opens the board behind a link that can hold the relay's messages back. @param {string} fragment */
async function openBehindLink(fragment) {
	const profile = await newProfile({ hasOwnClock: true });
	const link = {
		sockets: 0,
		/** @type {(message: {type: string, aep?: string}) => boolean} */
		holds: () => false,
		release() {},
	};
	await profile.routeWebSocket(/socket/, (socket) => {
		/** @type {(string | Buffer)[]} */
		const held = [];
		link.sockets++;
		link.holds = () => false;
		link.release = () => {
			link.holds = () => false;
			for (const message of held.splice(0)) socket.send(message);
		};
		socket.connectToServer().onMessage((message) => (link.holds(JSON.parse(String(message))) ? held.push(message) : socket.send(message)));
	});
	const page = await openTab(`token=secret-blue${fragment}`, profile);
	await awaitConnection(page, "live");
	return { page, link };
}

export async function aLargeEventIsWaitedFor() {
	const { page, link } = await openBehindLink("");
	const isShown = async (/** @type {string} */ state) => (await page.locator(`body[data-connection=${state}]`).count()) > 0;
	const awaitLive = () => until(() => page.clock.runFor(50).then(() => isShown("live")));
	/** Holds everything back for a time. The page must say so after 6 s. @param {number} time */
	async function fallSilent(time) {
		link.holds = () => true;
		await page.evaluate(() => 0); // messages that were on their way have arrived
		await page.clock.runFor(6100);
		assert(await isShown("lost"));
		await page.clock.runFor(time - 6100);
	}
	/** @param {number} time @param {number} sockets how many the page has opened afterwards */
	async function check(time, sockets) {
		await fallSilent(time);
		link.release();
		await awaitLive();
		assert.equal(link.sockets, sockets, `after ${time} ms`);
	}
	await stopClock(page);
	await awaitLive();
	await page.evaluate(() => dispatchEvent(new Event("online"))); // the jump of the clock may have looked like silence
	const first = link.sockets;

	await check(6100, first + 1);
	await check(16_000, first + 1); // 950 kB at 0.5 Mbit/s
	await check(26_100, first + 2);
	await check(40_000, first + 2);

	// A phone that has changed its network does not wait.
	await fallSilent(6100);
	await page.evaluate(() => dispatchEvent(new Event("online")));
	await awaitLive();
	assert.equal(link.sockets, first + 3);
	await check(6100, first + 4);

	// Nor does a page whose link has long been well.
	await page.clock.fastForward(300_000);
	await awaitLive();
	await check(6100, link.sockets + 1);
}

export async function aRowIsAheadOfItsEvents() {
	const agent = await connect();
	const session = agent.start("s1");
	session.emit("x.sluice.message.replied", { text: "Starting." });
	await agent.flush();
	const { page, link } = await openBehindLink("&session=s1");
	await awaitText(page, "Starting.");
	let finishRead = () => {};
	const mayRead = new Promise((resolve) => (finishRead = () => resolve(true)));
	await page.route(/subject/, (route) => mayRead.then(() => route.fallback()));

	link.holds = ({ aep }) => aep !== undefined;
	const call = session.emit("tool.requested", { tool: { name: "Bash" }, args: { command: "make" } });
	const question = session.emit("attention.requested", permission("make"), { severity: "notice", cause: call });
	await press(button(card(page, question), "Allow"));
	const command = await agent.nextCommand();
	session.accept(command);
	session.resolve(command);
	await awaitText(card(page, question), "Finding out how it ended…");
	finishRead();
	await awaitText(card(page, question), "Your answer has taken effect");

	session.emit("run.finished", { summary: "Built." });
	await awaitText(page.locator("#session-state"), "Idle");
	link.release();
	await awaitText(page.locator("#entries"), "Built.");
	assert.equal(await page.locator("#entries").getByText("Allow").filter({ visible: true }).count(), 1);
	assert.equal(await page.locator(".hole").count(), 0);
	assert.equal(await page.getByRole("button", { name: "Allow", exact: true, disabled: false }).count(), 0);
}
