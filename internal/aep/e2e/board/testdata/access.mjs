// Scenarios for tokens, fleets and other sites.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { foreign, relay } from "./setup.mjs";
import { awaitConnection, awaitText, button, card, checkAccessible, newProfile, openBoard, openTab, press, row, type } from "./tab.mjs";

const commandButtons = /^(Allow|Deny|Send|Stop|Pause|Say)/;

// Both fleets use one name for their session.
export async function fleetsAreApart() {
	const fleets = await Promise.all(["blue", "green"].map(async (name) => {
		const page = await openTab("");
		const frames = [""];
		page.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => frames.push(String(payload))));
		await page.getByLabel("Invitation or token").fill(`secret-${name}`);
		await page.keyboard.press("Enter");
		await awaitConnection(page, "live");
		return { name, page, frames, agent: await connect({ token: `secret-${name}` }) };
	}));
	const questions = [];
	for (const { name, agent } of fleets) {
		const session = agent.start("s1", { sluiceproject: `of-${name}` });
		session.emit("tool.completed", { tool: { name: `tool-of-${name}` } });
		questions.push(session.ask(permission(`echo of-${name}`)));
		await agent.flush();
	}
	for (const [i, { name, page, frames }] of fleets.entries()) {
		await card(page, questions[i]).waitFor();
		await row(page, "s1").click();
		await awaitText(page, `tool-of-${name}`);
		assert.doesNotMatch((await page.content()) + frames.join(), new RegExp(`of-${fleets[1 - i].name}`));
	}

	// A holder of both sees which is which.
	const page = await openBoard("token=secret-all");
	for (const [i, { name }] of fleets.entries()) await awaitText(card(page, questions[i]), new RegExp(`(?<!-)${name}`));
	await page.evaluate(() => (location.hash = "session=s1&fleet=green"));
	await awaitText(page, "tool-of-green");
	assert.equal(await page.getByText("tool-of-blue").filter({ visible: true }).count(), 0);
}

export async function aCeilingLeavesAWorkingBoard() {
	const agent = await connect();
	const session = agent.start("s1", { capture: "full" });
	const tool = { name: "Bash", call_id: "c1" };
	const cause = session.emit("tool.requested", { tool, input: "hidden input" });
	session.emit("tool.completed", { tool, exit_code: 3, output: "hidden output" }, { cause });
	session.emit("x.sluice.usage.reported", { "gen_ai.usage.input_tokens": 2000, cost: { total: 3, currency: "USD" }, note: "hidden note" });
	session.emit("x.sluice.message.replied", { text: "hidden reply" }, { capture: undefined });
	session.emit("x.sluice.session.titled", { title: "hidden title" }, { capture: undefined });
	const question = session.ask({ ...permission("hidden command"), for: ["guest"], details: "hidden details" });
	await agent.flush();

	const page = await openTab("");
	const frames = [""];
	page.on("websocket", (socket) => socket.on("framereceived", ({ payload }) => frames.push(String(payload))));
	await page.getByLabel("Invitation or token").fill("secret-guest");
	await page.keyboard.press("Enter");
	await awaitText(card(page, question), "coder requests permission");
	for (const text of ["$3.00", "2K tokens"]) await awaitText(page.locator("#usage-today"), text);
	await press(button(card(page, question), "Allow"));
	const { id, data } = await agent.nextCommand();
	assert.deepEqual([data.answer, data.sluiceceiling], [{ option: "allow" }, "metadata"]);
	session.emit("control.rejected", { reason: "invalid" }, { cause: id, sluicereason: "text-withheld" });
	await awaitText(card(page, question), /higher ceiling.*lower capture level/);
	assert.equal(await button(card(page, question), "Allow").count(), 1, "it is no conflict");
	await page.evaluate(() => (location.hash = "session=s1&fleet=blue"));
	await awaitText(page.locator("#entries .tool", { hasText: "Bash" }), /exit.* 3/i);
	assert.doesNotMatch((await page.content()) + frames.join(), /hidden (input|output|note|reply|title|command|details)/);
}

export async function signingIn() {
	const question = (await connect()).start("s1").ask(permission("make"));
	const profile = await newProfile();
	const page = await openTab("token=secret-blue&session=s1&fleet=blue", profile);
	await awaitConnection(page, "live");
	assert.equal(page.url(), `${relay}/#session=s1&fleet=blue`);
	await page.reload();
	await card(page, question).waitFor();
	assert.deepEqual(await profile.storageState(), { cookies: [], origins: [] }, "the token outlives the tab");

	const second = await openTab("", profile);
	const field = second.getByLabel("Invitation or token");
	await type(field, "secret-wrong");
	await second.keyboard.press("Enter");
	await awaitText(second, "refused");
	await checkAccessible(second);
	await field.fill("secret-wall");
	await press(second.getByRole("checkbox"), "Space");
	await press(button(second, "Sign in"));
	await awaitConnection(second, "live");

	// The token was kept on request. It may only observe.
	const wall = await openTab("", profile);
	await awaitText(card(wall, question), "make");
	assert.equal(await button(wall, commandButtons).count(), 0);
	await checkAccessible(wall);
	await wall.evaluate(() => (location.hash = "session=s1&fleet=blue"));
	await wall.getByRole("region", { name: "Conversation" }).waitFor();
	assert.equal(await button(wall, commandButtons).count(), 0);
	await press(button(wall, "Sign out"));
	await wall.getByLabel("Invitation or token").waitFor();
	assert.deepEqual(await profile.storageState(), { cookies: [], origins: [] });
}

/** @param {string} url */
const invitation = (url) =>
	`sluice_invitation_${Buffer.from(JSON.stringify({ url, token: "secret-blue", adapter_token: "secret-adapter" })).toString("base64url")}`;

export async function joiningWithAnInvitation() {
	const question = (await connect()).start("s1").ask(permission("make"));
	const own = invitation(`${relay}/`);
	const page = await openTab("");
	const paste = async (/** @type {string} */ text) => {
		await page.getByLabel("Invitation or token").fill(text);
		await page.keyboard.press("Enter");
	};
	page.on("request", (request) => assert.doesNotMatch(request.headers().authorization ?? "", /sluice_invitation_|secret-adapter/));
	for (const other of [foreign, `${relay}/other`]) {
		await paste(invitation(other));
		await awaitText(page, `This invitation is for ${other}. Open`);
	}
	await paste(own.slice(0, -1));
	await awaitText(page, "incomplete or damaged");
	await checkAccessible(page);
	await paste(`It starts with sluice_invitation_:\n> \`${own.slice(0, 70)}\n> ${own.slice(70)}\`\nGrüße, Bob`);
	await button(card(page, question), "Allow").waitFor();
	assert.deepEqual(await page.evaluate(() => Object.values(sessionStorage)), ["secret-blue"]);

	await awaitText(await openTab(`token=${invitation(foreign)}`), `This invitation is for ${foreign}.`);
	for (const token of [own, "secret+plus/=", "secret%2Bplus%2F%3D"]) {
		assert.equal((await openBoard(`token=${token}`)).url(), `${relay}/`);
	}
}

export async function relayWithoutToken() {
	const page = await openBoard("");
	for (const hint of ["sluice adapter install", "sluice demo"]) await awaitText(page, hint);
	await checkAccessible(page);
	const question = (await connect({ token: "" })).start("s1").ask(permission("make"));
	await card(page, question).waitFor();
	await row(page, "s1").waitFor();
	await awaitText(page, "AEP_TOKEN");
	assert.equal(await button(page, commandButtons).count(), 0);
	await button(page, "Notifications off").click();
	await awaitText(page, "Notifications need a relay with a token.");

	// Another site cannot show even this board, which needs no token.
	const site = await page.context().newPage();
	await site.goto(foreign);
	const refusal = site.waitForEvent("requestfailed");
	await site.setContent(`<iframe src="${relay}/"></iframe>`);
	assert.equal((await refusal).failure()?.errorText, "net::ERR_BLOCKED_BY_RESPONSE");
}
