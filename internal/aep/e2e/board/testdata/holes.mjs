// Scenarios for reads that fail for a while.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { problems, relay, tell, until } from "./setup.mjs";
import { awaitConnection, awaitText, button, card, checkAccessible, newProfile, openTab, row, scrollBackTo } from "./tab.mjs";

/** @import {Page} from "./tab.mjs" */

const replied = "x.sluice.message.replied";

/** Opens the board behind a proxy that can refuse reads and cut the socket. @param {string} fragment @param {number} [status] of the first reads */
async function openBehindProxy(fragment, status = 0) {
	const profile = await newProfile({ width: 390 });
	const proxy = {
		status, retryAfter: "0", isDown: false, isSubscribed: false, cut: async () => {},
		/** @type {string[]} */
		refused: [],
	};
	await profile.route(/\/(sessions\/events|usage)\?|\/sessions\?since/, (route) => {
		if (!proxy.status) return route.fallback();
		proxy.refused.push(decodeURIComponent(route.request().url()));
		return route.fulfill({ status: proxy.status, headers: { "Retry-After": proxy.retryAfter }, body: "busy" });
	});
	await profile.routeWebSocket(/socket/, (socket) => {
		proxy.cut = () => socket.close();
		if (proxy.isDown) return socket.close();
		socket.connectToServer().onMessage((message) => {
			socket.send(message);
			const { type, id } = JSON.parse(String(message));
			if (type === "subscribed" && id === "session") proxy.isSubscribed = true;
		});
	});
	const page = await openTab(`token=secret-blue${fragment}`, profile);
	await awaitConnection(page, "live");
	return { page, proxy };
}

/** Chromium logs each refusal. */
function excuseRefusals() {
	problems.splice(0, Infinity, ...problems.filter((problem) => !/status of (400|429|503)/.test(problem)));
}

/** Moves the clock by which the board decides that a read is due. @param {Page} page */
const skipMinute = (page) => page.evaluate(() => {
	const now = performance.now.bind(performance);
	performance.now = () => now() + 60_000;
});

export async function aHoleIsMarkedAndFilled() {
	const agent = await connect();
	const session = agent.start("s1");
	/** @param {string} text */
	const say = (text) => session.emit(replied, { text });
	for (let n = 0; n < 250; n++) say(`Step ${n}.`);
	await agent.flush();
	const { page, proxy } = await openBehindProxy("&session=s1");
	await awaitText(page, "Step 249.");
	const mark = page.locator(".hole");
	const lastTexts = async () => (await page.locator("#entries :is(.said-text, .hole span)").allTextContents()).slice(-3);
	/** @param {number} status @param {() => void} meanwhile */
	async function reconnect(status, meanwhile) {
		Object.assign(proxy, { status, isDown: true });
		await proxy.cut();
		await awaitConnection(page, "lost");
		meanwhile();
		await agent.flush();
		Object.assign(proxy, { isDown: false, isSubscribed: false });
		await until(() => proxy.isSubscribed); // a slow read from before the cut shows the mark sooner
		await awaitText(mark, `status ${status}`);
	}

	await reconnect(503, () => say("I have dropped the table."));
	say("All is well.");
	await awaitText(page, "All is well.");
	assert.deepEqual(await lastTexts(), ["Step 249.", "Events may be missing here. The events could not be read: status 503. Trying again…", "All is well."]);
	await checkAccessible(page);
	proxy.status = 0;
	await mark.waitFor({ state: "detached" });
	assert.deepEqual(await lastTexts(), ["Step 249.", "I have dropped the table.", "All is well."]);

	// The button reads what is missing. If more than a page has come since, what precedes the hole leaves.
	await reconnect(400, () => say("Missed."));
	for (let n = 0; n < 210; n++) say(`Later ${n}.`);
	await awaitText(page, "Later 209.");
	proxy.status = 0;
	await button(mark, "Try again").dispatchEvent("click"); // scrolling there would read earlier events
	await mark.waitFor({ state: "detached" });
	assert.equal(await page.getByText("All is well.").count(), 0);

	// An earlier page is read again too, no sooner than Retry-After says.
	const delays = await page.evaluateHandle(() => {
		const set = window.setTimeout;
		/** @type {number[]} */
		const long = [];
		Object.assign(window, { setTimeout: (/** @type {() => void} */ run, delay = 0) => set(run, delay >= 100_000 ? long.push(delay) : delay) });
		return long;
	});
	Object.assign(proxy, { status: 429, retryAfter: "100" });
	await page.evaluate(() => scrollTo(0, 0));
	await awaitText(page.locator("#timeline-note"), "status 429. Trying again…");
	await until(() => delays.evaluate((all) => all.length >= 3));
	assert(await delays.evaluate((all) => new Set(all).size === all.length), "the waits are not random");
	proxy.status = 0;
	await scrollBackTo(page, "Missed.");
	await until(async () => (await page.locator("#timeline-note").textContent()) === "");
	excuseRefusals();
}

export async function herPlaceOutlastsAnOutage() {
	const agent = await connect();
	const session = agent.start("s1");
	let steps = 0;
	/** @param {number} n */
	function say(n) {
		for (let i = 0; i < n; i++) session.emit(replied, { text: `Step ${steps++}.` });
	}
	say(60);
	await agent.flush();
	const { page, proxy } = await openBehindProxy("&session=s1");
	await awaitText(page, "Step 59.");
	const read = page.getByText("Step 30.", { exact: true });
	const top = () => read.evaluate((element) => element.getBoundingClientRect().top);
	await read.evaluate((element) => element.scrollIntoView({ block: "center" }));
	await button(page, "Latest").waitFor();
	const before = await top();
	/** @param {() => void} meanwhile */
	async function outage(meanwhile) {
		proxy.isDown = true;
		await proxy.cut();
		await awaitConnection(page, "lost");
		meanwhile();
		say(1);
		await agent.flush();
		proxy.isDown = false;
		await until(() => page.evaluate((last) => !document.querySelector(".hole") && document.querySelector("#entries")?.textContent?.includes(last), `Step ${steps - 1}.`));
	}

	await outage(() => say(260));
	assert.deepEqual(await textsOf(page), Array.from({ length: steps }, (_, n) => `Step ${n}.`));
	assert(Math.abs((await top()) - before) <= 1, "events have moved her");

	const words = Array.from({ length: 1500 }, (_, index) => `w${index} `);
	await outage(() => words.forEach((text, index) => session.emit("x.sluice.message.delta", { text, index }, { subject: "m", severity: "debug" })));
	assert.equal((await textsOf(page)).at(-2), words.join("").trim());
	assert(Math.abs((await top()) - before) <= 1, "a streamed reply has moved her");

	// More than the page holds has come. She is told where the rest is.
	await outage(() => say(5300));
	const note = page.getByText("For earlier events, run sluice timeline.");
	await until(() => note.evaluate((element) => element.getBoundingClientRect().top > 0));
}

/** Returns the replies and the marks, in their order. @param {Page} page */
const textsOf = (page) => page.locator("#entries :is(.reply .said-text, .hole span)").allTextContents();

export async function aPlainPageIsOnlyAStandIn() {
	const agent = await connect();
	const session = agent.start("s1");
	for (const text of ["Early.", "Between."]) session.emit(replied, { text });
	await agent.flush();

	// The node lags by one event. It first holds a fresh page back, and then refuses it.
	const profile = await newProfile();
	const node = { holds: true, hasCaughtUp: false, plainReads: 0 };
	await profile.route(/sessions\/events.*last=200/, async (route) => {
		if (route.request().url().includes("fresh=1")) {
			await until(() => !node.holds);
			return node.hasCaughtUp ? route.fallback() : route.fulfill({ status: 503, body: "busy" });
		}
		node.plainReads++;
		const json = await (await route.fetch()).json();
		json.events.pop();
		return route.fulfill({ json });
	});
	const page = await openTab("token=secret-blue&session=s1", profile);
	await awaitText(page, "Early.");
	session.emit(replied, { text: "Live." });
	await awaitText(page, "Live.");
	await awaitText(page, "Events may be missing here.");
	node.holds = false;
	await awaitText(page, "status 503");
	assert.deepEqual(await textsOf(page), ["Early.", "Events may be missing here. The events could not be read: status 503. Trying again…", "Live."]);
	node.hasCaughtUp = true;
	await page.locator(".hole").waitFor({ state: "detached" });
	assert.deepEqual(await textsOf(page), ["Early.", "Between.", "Live."]);
	assert.equal(node.plainReads, 1);
	excuseRefusals();
}

export async function aPlainPageDoesNotWaitForTheFreshOne() {
	const agent = await connect();
	const session = agent.start("s1");
	for (let n = 0; n < 250; n++) session.emit(replied, { text: `Reply ${n}.` });
	await agent.flush();

	// While the node is down, a fresh page hangs and a plain one is refused. Then only fresh ones are refused.
	const profile = await newProfile();
	const node = { isDown: true };
	await profile.route(/sessions\/events/, async (route) => {
		const isFresh = route.request().url().includes("fresh=1");
		if (isFresh) await until(() => !node.isDown);
		return isFresh || node.isDown ? route.fulfill({ status: 503, body: "busy" }) : route.fallback();
	});
	const page = await openTab("token=secret-blue&session=s1", profile);
	let hasFreshEnded = false;
	page.on("requestfailed", () => (hasFreshEnded = true));
	await awaitText(page, "status 503");
	assert(!hasFreshEnded, "the failure was shown only after the fresh request had timed out");
	node.isDown = false;
	await awaitText(page, "Reply 249.");
	await page.locator("#earlier").dispatchEvent("click");
	await page.getByText("Reply 0.").waitFor({ state: "attached" });
	excuseRefusals();
}

export async function pagesAreReadOnceNATSIsBack() {
	const agent = await connect();
	const session = agent.start("s1");
	session.emit(replied, { text: "Before." });
	await agent.flush();
	const { page } = await openBehindProxy("");
	await row(page, "s1").waitFor();
	tell("stop NATS");
	await until(async () => !(await fetch(`${relay}/readyz`)).ok);

	// The plain page needs the history too, so both fail.
	const plain = page.waitForRequest(/last=200&bytes/);
	await page.evaluate(() => (location.hash = "session=s1&fleet=blue"));
	await plain;
	await awaitText(page.locator("#timeline-note"), "Trying again…");
	const fresh = page.waitForResponse((response) => response.url().includes("fresh=1") && response.ok());
	tell("start NATS");
	await fresh;
	session.emit(replied, { text: "After." });
	await until(async () => String(await textsOf(page)) === "Before.,After.");
	assert.equal(await page.locator("#timeline-note").textContent(), "");
	excuseRefusals();
}

export async function shedEventsAreReadAgain() {
	const agent = await connect();
	const session = agent.start("s1");
	session.emit(replied, { text: "First." });
	await agent.flush();
	const profile = await newProfile();
	await profile.routeWebSocket(/socket/, (socket) => {
		socket.connectToServer().onMessage((message) => socket.send(message.includes("Shed.") ? `{"type":"shed","count":1}` : message));
	});
	const page = await openTab("token=secret-blue&session=s1", profile);
	await awaitText(page, "First.");
	const backlog = ["Shed.", "Kept.", "Shed.", "Last."];
	for (const text of backlog) session.emit(replied, { text });
	await until(async () => String(await textsOf(page)) === String(["First.", ...backlog]));
}

export async function everyReadIsRepeated() {
	const agent = await connect();
	const asking = agent.start("s1");
	asking.emit(replied, { text: "This deletes the fixtures." });
	const question = asking.ask(permission("make clean"));
	const large = agent.start("s2").ask(permission(`echo ${"x".repeat(20_000)} && rm tail`));
	const done = agent.start("s3");
	done.emit("run.finished", { summary: "The tax is added.", cost: { total: 3, currency: "USD" } });
	await agent.flush();
	const { page, proxy } = await openBehindProxy("", 503);
	await button(page, "Show earlier sessions").click();
	await awaitText(page.locator("#past-note"), "status 503. Trying again…");
	await awaitText(page, "The reply could not be read.");
	await awaitText(card(page, question), "last words could not be read");
	await until(async () => {
		await skipMinute(page);
		return proxy.refused.filter((url) => url.includes("run.finished")).length > 3;
	});

	proxy.status = 0;
	await skipMinute(page);
	await awaitText(page, "The tax is added.");
	await awaitText(card(page, question), "This deletes the fixtures.");
	assert.equal(await card(page, question).locator(".unread-words").count(), 0);
	await until(async () => (await card(page, large).textContent())?.includes("&& rm tail"));
	await awaitText(page.locator("#past-note"), "The relay holds no earlier sessions.");
	await awaitText(page.locator("#usage-today"), "$3.00");
	excuseRefusals();
}

export async function lostEventsAreMarked() {
	const agent = await connect();
	const session = agent.start("s1");
	session.emit(replied, { text: "Before." });
	await agent.flush();
	const { page, proxy } = await openBehindProxy("&session=s1");
	await awaitText(page, "Before.");
	proxy.isDown = true;
	await proxy.cut();
	await awaitConnection(page, "lost");
	for (let n = 0; n < 50; n++) session.emit(replied, { text: `Step ${n}.` });
	await agent.flush();
	proxy.isDown = false;
	await awaitText(page, "Step 49.");
	await awaitText(page.locator(".reply:has-text('Before.') + .hole"), "The relay no longer holds them.");
	await page.close();
	assert.deepEqual({ beginnings: await notedBeginnings(), holes: await marksAfterOutages() }, {
		beginnings: ["late"],
		holes: {
			sparse: [], live: ["Event 2."], inside: ["Event 3."], resent: ["Event 2."], whole: [], "clock.otel": [],
		},
	});
}

/** Publishes a reply at each position. @param {string} session @param {number[]} positions */
async function publish(session, positions) {
	const agent = await connect();
	const members = { aep: "0.1", type: replied, time: new Date(), source: "aep://laptop/agent/coder", agent: "coder", capture: "redacted", session };
	for (const seq of positions) agent.send({ ...members, id: `${session}-${seq}`, seq, data: { text: `Event ${seq}.` } });
	await agent.flush();
}

/** Returns the sessions whose pages say that their beginning may be missing (R3810). */
async function notedBeginnings() {
	const { page } = await openBehindProxy("");
	const noted = [];
	for (const [session, seq] of Object.entries({ late: 300, zero: 0, one: 1, "late.otel": 400 })) {
		await publish(session, [seq]);
		await page.evaluate((name) => (location.hash = `session=${name}&fleet=blue`), session);
		await awaitText(page, `Event ${seq}.`);
		if (await page.locator("#timeline-note").textContent()) noted.push(session);
	}
	await page.close();
	return noted;
}

/** A page holds the events 0 to 2 when it disconnects. It then reads some, and gets one more live. */
const outages = {
	sparse: { restarts: false, read: [10, 20], live: 30 },
	live: { restarts: true, read: [], live: 21 },
	inside: { restarts: true, read: [3, 21], live: 30 },
	resent: { restarts: true, read: [2], live: 21 },
	whole: { restarts: true, read: [0, 1, 2], live: 10 },
	"clock.otel": { restarts: true, read: [1000], live: 2000 },
};

/** Restarts the relay, which has no history. */
async function restart() {
	const { socket } = await connect();
	tell("kill");
	await until(() => socket.readyState === socket.CLOSED);
	tell("start");
	await until(() => connect().catch(() => false));
}

/** Returns the texts that a mark follows, by outage. */
async function marksAfterOutages() {
	const { page, proxy } = await openBehindProxy("");
	/** @type {Record<string, string[]>} */
	const marked = {};
	for (const [session, { restarts, read, live }] of Object.entries(outages)) {
		await publish(session, [0, 1, 2]);
		await page.evaluate((name) => (location.hash = `session=${name}&fleet=blue`), session);
		await page.locator(`[data-key*="${session}-2"]`).waitFor();
		proxy.isDown = true;
		await proxy.cut();
		await awaitConnection(page, "lost");
		if (restarts) await restart();
		await publish(session, read);
		const reading = page.waitForResponse((response) => response.url().includes("last=200") && response.ok());
		proxy.isDown = false;
		await reading;
		await awaitConnection(page, "live");
		await publish(session, [live]);
		for (const seq of [...read, live]) await awaitText(page, `Event ${seq}.`);
		marked[session] = await page.locator(".reply:has(+ .hole) .said-text").allTextContents();
	}
	return marked;
}
