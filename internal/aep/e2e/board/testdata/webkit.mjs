// Runs one scenario for webkit_test.go, and prints "passed" or what went wrong.
import assert from "node:assert/strict";
import { connect, permission } from "./agent.mjs";
import { foreign, problems, relay, scenario, tell, until } from "./setup.mjs";
import { awaitElement, click, enter, evaluate, resize, type, visit } from "./webdriver.mjs";

const phone = 480;
const laptop = 1440;

async function aPhoneAnswers() {
	const agent = await connect();
	const session = agent.start("s1");
	const question = session.ask(permission("make release"));
	await visit(relay);
	await resize(phone);
	await awaitElement("[data-view=sign-in]");
	await type("#token", `secret-blue${enter}`);
	await awaitElement(".question", "make release");
	assert(await evaluate(() => document.documentElement.scrollWidth <= innerWidth), "the page scrolls sideways");

	// A key, unlike a click, also counts on a card that has just moved.
	await type(".question .options button:nth-child(2)", enter);
	const command = await agent.nextCommand();
	assert.equal(command.subject, question);
	assert.equal(command.data.answer.option, "allow");
	session.accept(command);
	session.resolve(command);
	session.emit("run.finished", { summary: "The release is out." });
	await awaitElement(".ended-run", "The release is out.");
	await until(() => evaluate(() => !document.querySelector(".question")));

	await click("#groups li a");
	await awaitElement("#entries", "The release is out.");
	const selects = await evaluate(() => getComputedStyle(document.querySelector("#session-id") ?? document.body).webkitUserSelect);
	assert.equal(selects, "all");

	tell("kill");
	await awaitElement("body:not([data-connection=live])");
	tell("start");
	await awaitElement("[data-connection=live]");
	session.connection = await connect();
	session.emit("run.started", { prompt: "Now announce it." }, { run: "r2" });
	await awaitElement("#entries", "Now announce it.");
}

/** Opens a board whose inbox has only finished runs. */
async function visitRuns() {
	const agent = await connect();
	for (let i = 0; i < 8; i++) agent.start(`done${i}`).emit("run.finished", { summary: "All tests pass." });
	await agent.flush();
	await visit(`${relay}/#token=secret-blue`);
	await until(() => evaluate(() => {
		const runs = [...document.querySelectorAll(".ended-run")];
		return runs.length > 4 && runs.every((run) => run.textContent.includes("All tests pass."));
	}));
	return agent;
}

async function aFirstQuestionShowsWhole() {
	const agent = await visitRuns();
	await resize(phone);
	await evaluate(() => scrollTo(0, 10));
	agent.start("asks").ask(permission("make release"));
	await awaitElement(".question", "make release");
	assert.equal(await evaluate(() => scrollY), 10);
}

async function aFieldStaysInPlace() {
	const agent = await visitRuns();
	const top = () => evaluate(() => document.activeElement?.closest("textarea")?.getBoundingClientRect().top ?? -1);

	for (const width of [phone, laptop]) {
		await resize(width);
		// Above the third run there are only runs. The first shares the screen with a question, and a new one pushes it off.
		for (const [run, block] of /** @type {const} */ ([[2, "start"], [0, "end"]])) {
			await evaluate((index, where) => {
				const entry = document.querySelectorAll(".ended-run")[index];
				entry.querySelector("textarea")?.focus({ preventScroll: true });
				entry.scrollIntoView({ block: where });
			}, run, block);
			const before = await top();
			assert(before > 0, "no field has the focus");
			const name = `asks-${width}-${run}`;
			for (const copy of ["a", "b", "c"]) agent.start(name + copy).ask(permission(name + copy));
			await awaitElement(".question", `${name}c`);
			const shift = (await top()) - before;
			assert(Math.abs(shift) <= 6, `at ${width} px, the field of run ${run} moved by ${shift} px`);
		}
	}
}

async function theClientRunsInAPage() {
	await visit(foreign);
	for (const transport of /** @type {const} */ (["sse", "websocket"])) {
		const texts = [1, 20_000, 30].map((count) => "é漢🙂".repeat(count));
		assert.deepEqual(await evaluate(useClient, relay, transport, texts), { received: texts, allowed: true });
	}
}

/**
 * Runs in the page. It publishes texts and a question, reads them back, and answers.
 * @param {string} url @param {"sse" | "websocket"} transport @param {string[]} texts
 */
async function useClient(url, transport, texts) {
	/** @type {typeof import("@sluice-relay/client")} */
	const client = await import(`${url}/client.mjs`);
	const sluice = client.connect({ url, token: "secret-blue", agent: "page" });
	const name = `over-${transport}`;
	const session = sluice.session(name);
	for (const text of texts) session.emit("x.test.page.note", { text }, { capture: "full" });
	const asked = session.ask("Go on?");
	for await (const { changed } of sluice.watch({ transport })) {
		if (changed.some((row) => row.session === name && row.state === "waiting")) break;
	}
	const received = [];
	for await (const { event } of sluice.follow({ filter: { session: name }, cursor: "start", transport })) {
		if (event?.type === "x.test.page.note") received.push(event.data?.text);
		if (event?.type !== "attention.requested") continue;
		await sluice.command(name, "control.attention.respond", { answer: { option: "allow" } }, { question: event });
		break;
	}
	const { allowed } = await asked;
	await sluice.close();
	return { received, allowed };
}

/** @type {Record<string, () => Promise<void>>} */
const scenarios = { aPhoneAnswers, aFieldStaysInPlace, aFirstQuestionShowsWhole, theClientRunsInAPage };
// Each wait has its own limit, so a busy machine may take its time.
setInterval(tell, 10_000, "busy");
try {
	await scenarios[scenario]();
	assert.deepEqual(problems, []);
	tell("passed");
} catch (error) {
	const page = await evaluate(() => document.body.innerText.slice(0, 4000)).catch(String);
	tell([/** @type {Error} */ (error).stack, ...problems, page].join("\n"));
}
