// Scenarios for the words that a card shows above its question.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { relay, until } from "./setup.mjs";
import { awaitText, card, checkAccessible, openBoard } from "./tab.mjs";

/** @typedef {ReturnType<Awaited<ReturnType<typeof connect>>["start"]>} Session */

const harmless = "This only lists files and changes nothing.";
const warning = "This cannot be undone.";
const removal = "rm -r build";

/** @param {Session} session @param {string} text @param {string} [before] */
const say = (session, text, before) => session.emit("x.sluice.message.replied", { text, before });

/** @param {Session} session @param {string} command @param {object} [members] */
const call = (session, command, members) => session.emit("tool.requested", { tool: { name: "Bash", call_id: command }, args: { command } }, members);

/** @param {Session} session @param {string} [cause] */
const complete = (session, cause) => session.emit("tool.completed", { tool: { name: "Bash" } }, { cause });

/** @param {Session} session @param {string} [cause] */
const ask = (session, cause) => session.emit("attention.requested", permission(removal), { cause, severity: "notice" });

/** @type {Record<string, (session: Session) => string>} Each returns a question whose card must have no words. */
const unrelated = {
	afterAnotherCall(s) {
		say(s, harmless);
		complete(s, call(s, "ls"));
		return ask(s, call(s, removal));
	},
	afterManyCalls(s) {
		say(s, harmless);
		for (let i = 0; i < 40; i++) call(s, `ls ${i}`);
		return ask(s, call(s, removal));
	},
	besideAnotherCall(s) {
		say(s, harmless);
		const own = call(s, removal);
		call(s, "ls");
		return ask(s, own);
	},
	afterACallWithoutRequest(s) {
		say(s, harmless);
		complete(s);
		return ask(s, call(s, removal));
	},
	afterAnotherQuestion(s) {
		say(s, harmless);
		s.emit("attention.resolved", { resolution: "answered" }, { subject: s.ask(permission("ls")) });
		return ask(s);
	},
	askedAgainAfterAnotherCall(s) {
		say(s, harmless);
		const first = ask(s, call(s, removal));
		call(s, "ls");
		return ask(s, first);
	},
	followsUpAnotherQuestion(s) {
		say(s, harmless);
		return ask(s, s.ask(permission("ls")));
	},
	aNewCallAfterAQuestion(s) {
		say(s, harmless);
		const cause = ask(s, call(s, "ls"));
		return ask(s, call(s, removal, { cause }));
	},
	withoutCause(s) {
		say(s, harmless);
		call(s, "ls");
		return ask(s);
	},
	lateForAnEarlierCall(s) {
		const other = call(s, "ls");
		const own = call(s, removal);
		say(s, harmless, other);
		return ask(s, own);
	},
	lateForALaterCall(s) {
		const question = ask(s, call(s, removal));
		say(s, harmless, call(s, "ls"));
		return question;
	},
	lateForAnUnknownCall(s) {
		say(s, harmless, "gone");
		return ask(s, call(s, removal));
	},
};

/** @type {Record<string, (session: Session) => string>} Each returns a question whose card must have the warning. */
const related = {
	spokenAgain(s) {
		say(s, harmless);
		complete(s, call(s, "ls"));
		say(s, warning);
		return ask(s, call(s, removal));
	},
	lateForItsOwnCall(s) {
		const other = call(s, "ls");
		const own = call(s, removal);
		complete(s, other);
		const question = ask(s, own);
		say(s, warning, own);
		say(s, harmless, other);
		return question;
	},
	askedAgain(s) {
		say(s, warning);
		const first = ask(s, call(s, removal));
		return ask(s, ask(s, first));
	},
	askedAgainWithoutACall(s) {
		say(s, warning);
		return ask(s, ask(s));
	},
	otherCallsAreElsewhere(s) {
		say(s, warning);
		call(s, "ls", { run: "r2" });
		const question = ask(s, call(s, removal));
		call(s, "pwd");
		return question;
	},
};

// Covers R2836.
export async function wordsBelongToTheirCall() {
	const agent = await connect();
	const page = await openBoard();
	/** @type {Map<string | null, number>} */
	const reads = new Map();
	page.on("request", (request) => {
		const session = new URL(request.url()).searchParams.get("session");
		reads.set(session, (reads.get(session) ?? 0) + 1);
	});
	const bare = Object.entries(unrelated).map(([name, play]) => ({ name, question: play(agent.start(name)) }));
	// The page reads two sessions at a time, so it has drawn these when it has read later ones.
	await until(() => bare.every(({ name }) => reads.has(name)));
	for (const [name, play] of Object.entries(related)) await awaitText(card(page, play(agent.start(name))), warning);
	for (const { name, question } of bare) assert.doesNotMatch(await card(page, question).innerText(), /own words|changes nothing/, name);
}

// Covers R2832 and R2836.
export async function aClientsQuestionHasItsRun() {
	const source = await (await fetch(`${relay}/client.mjs`)).text();
	const client = await import(`data:text/javascript,${encodeURIComponent(source)}`);
	const sluice = client.connect({ url: relay, token: "secret-blue", agent: "support" });
	const session = sluice.session("s1");
	const run = "r1";
	session.emit("run.started", { prompt: "Refund order 1182" }, { run });
	session.emit("message.agent.replied", { text: warning }, { run });
	const cause = session.emit("tool.requested", { tool: { name: "refund", call_id: "c1" } }, { run });
	const asking = session.ask("Pay 120 EUR?", { run, cause });

	const page = await openBoard();
	await awaitText(page.locator("#questions"), warning);
	await page.evaluate(() => (location.hash = "session=s1&fleet=blue"));
	await page.locator("#entries [data-outcome=waiting]", { hasText: "Pay 120 EUR?" }).waitFor();
	assert.equal(await page.locator("main").getByText("Pay 120 EUR?").filter({ visible: true }).count(), 1);
	await checkAccessible(page);
	await page.getByRole("button", { name: "Allow", exact: true }).click();
	assert.equal((await asking).allowed, true);
	await sluice.close();
}
