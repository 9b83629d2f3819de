// Scenarios for digests, senders and owners.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { connect, permission } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitConnection, awaitText, awaitTitle, button, card, checkAccessible, newProfile, openBoard, openTab, press, row } from "./tab.mjs";

// Every name in permission's payload, in the order of RFC 8785.
const names = ["command", "end", "id", "kind", "label", "options", "prompt", "respond_via", "start"];

/** @param {string} command */
const digests = (command) => [createHash("sha256").update(JSON.stringify(permission(command), names)).digest("hex")];

export async function answersAreBound() {
	const agent = await connect();
	const session = agent.start("s1");
	const id = session.ask(permission("rm -rf data"));
	const page = await openBoard("token=secret-blue&session=s1");
	await page.locator("#entries", { hasText: "rm -rf data" }).waitFor();
	await button(card(page, id), "Allow").hover();

	// Another text under the same ID gets its own card, and the first one loses its buttons.
	session.emit("attention.timeout", undefined, { subject: id });
	session.emit("attention.requested", permission("git log -10"), { id, capture: "full" });
	const [first, second] = ["rm -rf data", "git log -10"].map((hasText) => card(page, id).filter({ hasText }));
	await awaitText(first, "Another text has replaced this one");
	await awaitText(second, "more than one text");
	assert.equal(await button(first, "Allow").count(), 0);
	assert.equal(await button(second, "Allow").count(), 0);
	await press(button(second, "Deny"));
	assert.deepEqual((await agent.nextCommand()).data, { answer: { option: "deny" } });

	// Only the agent can tell that this text is forged. A denial must then work all the same.
	const unknown = card(page, session.emit("attention.requested", permission("git status"), { capture: "full" }));
	await press(button(unknown, "Allow"));
	const forged = await agent.nextCommand();
	assert.deepEqual([forged.capture, forged.data], ["full", { answer: { option: "allow" }, sluicedigests: digests("git status"), sluiceceiling: "full" }]);
	session.emit("control.rejected", { reason: "invalid" }, { cause: forged.id, capture: "metadata", sluicereason: "question-differs" });
	await awaitText(unknown, "Refused: the agent asked something other than the text that was shown");
	await press(button(unknown, "Deny"));
	assert.deepEqual((await agent.nextCommand()).data, { answer: { option: "deny" } });
	for (const shown of ["rm -rf data", "git log -10", "a second text", "The agent asked something other"]) await awaitText(page.locator("#entries"), shown);
	await checkAccessible(page);

	// The inbox binds its answers too, also to a text that no row has room for.
	await page.evaluate(() => (location.hash = ""));
	const long = `echo ${"x".repeat(20_000)}`;
	const large = card(page, session.ask(permission(long)));
	await press(button(large, "Show the whole question"));
	await press(button(large, "Deny"));
	const denied = await agent.nextCommand();
	assert.deepEqual([denied.capture, denied.data.sluicedigests], ["redacted", digests(long)]);

	const insecure = await newProfile();
	await insecure.addInitScript(() => Reflect.deleteProperty(Crypto.prototype, "subtle"));
	await press(button(card(await openTab("token=secret-blue", insecure), session.ask(permission("make"))), "Allow"));
	assert.deepEqual((await agent.nextCommand()).data.sluicedigests, digests("make"));
}

export async function aConflictCanOnlyBeDenied() {
	const agent = await connect();
	const session = agent.start("s1");
	const id = session.ask(permission("rm -rf data", { incomplete: true }));
	const early = await openBoard("token=secret-blue");
	await press(button(card(early, id), "Allow"));
	await button(card(early, id), "Allow anyway").waitFor();

	session.emit("attention.requested", permission("git log -10"), { id, sluiceproject: "staging" });
	session.emit("x.sluice.session.titled", { title: "staging" }, { sluiceproject: "staging" });
	await agent.flush();
	for (const page of [early, await openBoard("token=secret-blue")]) {
		await awaitText(row(page, "s1"), "staging");
		await awaitText(card(page, id), "more than one text");
		const shown = await card(page, id).innerText();
		assert.match(shown, /shop.*rm -rf data/s);
		assert.doesNotMatch(shown, /staging|git log/);
		assert.deepEqual(await card(page, id).getByRole("button").allInnerTexts(), ["Deny"]);
		await checkAccessible(page);
		await press(button(card(page, id), "Deny"));
		assert.deepEqual((await agent.nextCommand()).data, { answer: { option: "deny" } });
	}
}

export async function aRestartedAgentIsAllowed() {
	const agent = await connect();
	/** @param {number} epoch */
	const ask = (epoch) => {
		const session = agent.start("s1", { epoch, source: `aep://laptop/agent/coder/${epoch}` });
		session.emit("attention.requested", permission("make deploy"), { id: "2" });
		return session;
	};
	const first = ask(1);
	const page = await openBoard("token=secret-blue&session=s1");
	await card(page, "2").hover(); // keeps the closed card
	first.resolve({ id: "theirs", subject: "2", data: { answer: { option: "deny" } } });
	await awaitText(card(page, "2"), /^Denied\.$/);

	ask(2); // this process crashes
	const third = ask(3);
	await agent.flush();
	await press(button(card(page, "2"), "Allow"));
	const allowed = await agent.nextCommand();
	assert.deepEqual(allowed.data.sluicedigests, digests("make deploy"));
	third.accept(allowed);
	third.emit("attention.resolved", { resolution: "answered" }, { subject: "2" });
	await awaitText(page, "Your answer has taken effect");
	assert.doesNotMatch(await page.locator("#entries").innerText(), /second text/);
}

export async function whoActedIsShown() {
	const agent = await connect();
	const session = agent.start("s1");
	const fields = [{ id: "to", type: "select", label: "Region", choices: [{ id: "s", label: "South" }] }, { id: "tell", type: "boolean", label: "Notify" }];
	const allow = { option: "allow" };
	/** @type {[string, object, unknown][]} */
	const endings = [
		["Allowed by bob", { answer: allow, by: "alice" }, "bob"],
		["Denied by bob: “not on Fridays”", { answer: { option: "deny", text: "not on Fridays" } }, "bob"],
		["Answered by carol: Region = South; Notify = No", { answer: { values: { to: "s", tell: false } } }, "carol"],
		["Allowed by a plain token", { answer: allow }, "(plain)"],
		["Allowed by somebody who claims to be “alice”", { answer: allow, by: "alice", via: "control" }, undefined],
		["Allowed on a board (unverified)", { answer: allow, by: "board", via: "control" }, undefined],
		["Allowed in the agent’s terminal", { answer: allow, via: "oob" }, undefined],
		["Denied in the agent’s terminal", { answer: { option: "deny" }, by: "user", via: "oob" }, undefined],
		["Allowed in the application, by somebody who claims to be “alice”", { answer: allow, by: "alice", via: "oob" }, undefined],
	];
	const asked = endings.map(([words]) => session.ask(words.includes("Region") ? { kind: "form", prompt: "Where to?", fields } : permission("make")));
	const page = await openBoard("token=secret-blue&session=s1");
	await card(page, asked[0]).hover(); // keeps the closed cards
	const timeline = page.locator("#entries");
	for (const [i, [words, data, sluiceby]] of endings.entries()) {
		session.emit("attention.answered", data, { subject: asked[i], sluiceby });
		session.emit("attention.resolved", { resolution: "answered" }, { subject: asked[i], sluiceby });
		await timeline.getByText(words, { exact: true }).waitFor();
		if (i === 0) await awaitText(card(page, asked[i]), words);
	}
	const inPage = session.ask({ ...permission("refund"), for: ["blue"], respond_via: ["oob"] });
	await awaitText(card(page, inPage), "Waiting for blue to answer in the application.");
	session.emit("attention.answered", { answer: allow, by: "user", via: "oob" }, { subject: inPage });
	session.emit("attention.resolved", { resolution: "answered" }, { subject: inPage });
	await awaitText(timeline, "Allowed in the application, by somebody who claims to be “user”");
	session.emit("run.cancelled", { by: "control", reason: "wrong branch" }, { sluiceby: "dave" });
	await awaitText(timeline, /Run cancelled by dave\s*wrong branch/);
	session.emit("progress.status", { phase: "paused" }, { sluiceby: "dave" });
	await awaitText(timeline, "Paused by dave");
	session.emit("run.cancelled", { by: "erin" }, { run: "r2" });
	await awaitText(timeline, "Run cancelled by somebody who claims to be “erin”");
	await checkAccessible(page);
}

export async function questionForOthersSaysSo() {
	const agent = await connect();
	const session = agent.start("s1");
	const page = await openBoard("token=secret-blue");
	const rejections = [{ shown: "the question is for other people" }, { detail: "the question is only for ada", shown: "only for ada" }];
	for (const { detail, shown } of rejections) {
		const asked = card(page, session.ask(permission("./deploy")));
		await press(button(asked, "Allow"));
		const { id: cause } = await agent.nextCommand();
		session.emit("control.rejected", { reason: "unauthorized", detail }, { cause, capture: "redacted", sluicereason: "not-asked" });
		await awaitText(asked, shown);
	}
}

export async function earlierCopiesMayHaveArrived() {
	const profile = await newProfile();
	let cut = () => {};
	await profile.routeWebSocket(/socket/, (socket) => {
		socket.connectToServer();
		cut = () => void socket.close();
	});
	const [restarted, gone] = [await connect(), await connect()];
	const [first, second] = [restarted.start("s1"), gone.start("s2")];
	const [rejected, unrouted] = [first.ask(permission("make")), second.ask(permission("make deploy"))];
	const page = await openTab("token=secret-blue", profile);
	const doubt = "This may have been applied: an earlier attempt may have reached the agent. A later one was refused:";

	await press(button(card(page, rejected), "Allow"));
	const copy = await restarted.nextCommand();
	cut();
	assert.deepEqual(await restarted.nextCommand(), copy);
	assert.deepEqual(copy.data.sluicedigests, digests("make"));
	first.emit("control.rejected", { reason: "invalid", detail: "no such question" }, { cause: copy.id });
	await awaitText(card(page, rejected), `${doubt} no such question.`);

	// The doubt outlasts another answer, and the question.
	await press(button(card(page, rejected), "Deny"));
	first.emit("control.rejected", { reason: "busy" }, { cause: (await restarted.nextCommand()).id });
	await awaitText(card(page, rejected), `${doubt} the agent is busy.`);
	first.emit("attention.resolved", { resolution: "dismissed" }, { subject: rejected });
	await awaitText(card(page, rejected), "Your answer may have been applied.");

	await press(button(card(page, unrouted), "Allow"));
	await gone.nextCommand();
	gone.socket.close();
	await row(page, "s2").getByRole("link").click();
	await awaitText(page, "takes no commands");
	cut();
	await awaitText(card(page, unrouted), `${doubt} the agent is not connected, or has reconnected without claiming its session.`);
	await awaitConnection(page, "live");
	await checkAccessible(page);
}

export async function sessionsHaveOwners() {
	const [alice, bob, ci, nobody] = await Promise.all(["alice-adapter", "bob-adapter", "ci", "blue"].map((name) => connect({ token: `secret-${name}` })));
	const his = bob.start("his", { sluiceproject: "blog" });
	const foreign = his.ask(permission("make clean"));
	await bob.flush();
	const page = await openBoard("token=secret-alice");
	await awaitText(card(page, foreign), "Waiting for bob.");
	await awaitText(page, "Nobody is waiting for you.");
	assert.equal(await page.title(), "Sluice");

	const own = [alice.start("hers"), ci.start("build"), nobody.start("shared")].map((session) => session.ask(permission("make deploy")));
	for (const id of own) await until(() => button(card(page, id), "Allow").isEnabled());
	await awaitTitle(page, 3);
	await awaitText(page, "3 open questions · 1 for others");
	assert(await page.getByText("Nobody is waiting for you.").isHidden());
	assert.equal(await page.locator("[data-question]").last().getAttribute("data-question"), foreign);
	await checkAccessible(page);
	await press(button(card(page, own[1]), "Allow"));
	assert.equal((await ci.nextCommand()).subject, own[1]);

	// A link to his question shows it, and she may only stop and pause.
	const linked = await openBoard(`token=secret-alice&session=his&question=${foreign}`);
	await awaitText(linked.locator(".linked"), "Waiting for bob.");
	await awaitText(linked, "This session belongs to bob.");
	assert(await linked.getByText("Nobody is waiting for you.").isHidden());
	assert.deepEqual(await button(linked, /^(Allow|Deny|Send|Stop|Pause|Resume|Say)/).allInnerTexts(), ["Pause", "Stop"]);
	await checkAccessible(linked);
	await press(button(linked, "Pause"));
	his.emit("progress.status", undefined, { subject: "paused", cause: (await bob.nextCommand()).id });
	await button(linked, "Pause").waitFor({ state: "hidden" });
	assert.equal(await button(linked, "Resume").count(), 0);

	const owner = await openBoard("token=secret-bob&session=his");
	await awaitTitle(owner, 2);
	await button(owner, "Resume").waitFor();
	await button(owner, "Say").waitFor();
	await press(button(card(owner, foreign), "Allow"));
	his.resolve(await bob.nextCommand(), { sluiceby: "bob" });
	await awaitText(linked.locator("#entries"), "Allowed by bob");

	// A wall display counts everybody's questions.
	const wall = await openBoard("token=secret-wall");
	await awaitText(card(wall, own[0]), "Waiting for alice.");
	await awaitTitle(wall, 3);
}
