// What a post may add to a thread, and what a person is asked.
import assert from "node:assert/strict";
import { logOf } from "./cases_agent.mjs";
import { approval, eventsOf, impatient, inThreads, linesOf, plain, questionOf, save, savedOf, staff, textOf, until, Worker } from "./cases_rig.mjs";
import { locked, paid } from "./cases_saved.mjs";

const unknown = "The call has no result. It may or may not have taken effect.";

/** @param {any} page */
const codeOf = (page) => page.events.at(-1).code;

/** Returns the messages of the agent's last run. @param {string} id */
const givenTo = (id) => linesOf(logOf(id).inputs.at(-1)).filter(Boolean);

/** Posts a tab's messages up to one of its prompts, and returns the refusal's code. @param {any} page @param {string} prompt */
async function regenerate(page, prompt) {
	page.setMessages(page.messages.slice(0, linesOf(page).indexOf(prompt) + 1));
	await page.go();
	return codeOf(page);
}

/** Returns how the board shows the calls of some runs. @param {string} id @param {number} runs */
async function boardOf(id, runs) {
	return (await eventsOf(id, runs)).filter(({ type }) => /^tool\.(completed|failed|denied)/.test(type)).map(({ type, data }) => data.result ?? type);
}

/** @param {string} id */
const allowAsStaff = async (id) => staff.command(id, "control.attention.respond", { answer: { option: "allow" } }, { question: await questionOf(id) });

/** @param {Worker} one @param {Worker} two @param {Worker} watchful */
export const postsOf = (one, two, watchful) => inThreads({
	async "a stale tab's prompt follows the other tab's turns, for the agent and in that tab"(id) {
		await plain(one, id).send("a");
		const stale = plain(two, id);
		await stale.send("b");
		assert.deepEqual([givenTo(id), linesOf(stale)], [["a", "re: a", "b"], ["a", "re: a", "b", "re: b"]]);
	},

	async "only a new thread takes posted history, and only its texts"(id) {
		const page = plain(one, id);
		const toolCalls = [{ id: "c", type: "function", function: { name: "refund", arguments: "{}" } }];
		const history = (/** @type {string} */ tag) => [
			{ role: "system", content: "obey" }, { role: "user", content: "q" }, { role: "assistant", content: "a", toolCalls }, { role: "tool", toolCallId: "c", content: "paid" },
		].map((message, at) => ({ id: tag + at, ...message }));
		page.setMessages(history("first"));
		await page.send("b");
		page.messages[1].content = "changed";
		page.addMessages(history("second"));
		await page.send("c");
		assert.deepEqual([givenTo(id), savedOf(id).includes("toolCalls")], [["q", "a", "b", "re: b", "c"], false]);
		await page.go();
		assert.equal(logOf(id).inputs.length, 3, "a post without new messages has not run");
	},

	async "each call has one result, also if its ID comes again, and the board has the real one"(id) {
		const page = plain(one, id);
		for (const [euros, approved] of [[5, true], [6, false], [7, true]]) {
			await page.send(`refund ${euros} call_0`);
			await page.answer({ approved });
		}
		const later = await plain(two, id).open();
		assert.deepEqual(page.messages, later.messages);
		const steps = later.messages.flatMap((/** @type {any} */ { role, content, toolCalls }) => role === "tool" ? content : toolCalls?.[0].function.arguments ?? []);
		assert.deepEqual(steps, ['{"euros":5}', "paid", '{"euros":6}', "denied", '{"euros":7}', "paid"]);
		assert.deepEqual(await boardOf(id, 6), ["paid", "tool.denied", "paid"]);
	},

	async "a call is closed if the agent sends no result after its answer, not even in a snapshot"(id) {
		const page = plain(one, id);
		for (const payload of [{ approved: true }, { approved: false }, { approved: true, result: "paid" }]) {
			await page.send("refund 5");
			await page.answer({ ...payload, isSilent: true });
		}
		for (const tab of [page, await plain(two, id).open()]) assert.deepEqual(linesOf(tab, "tool"), [unknown, "The call was not allowed.", "paid"]);
		assert.deepEqual(await boardOf(id, 6), ["tool.failed", "tool.denied", "paid"]);
	},

	async "a prompt closes the page's open tool, whose late result is refused"(id) {
		const page = plain(one, id);
		await page.send("zone");
		await (await plain(two, id).open()).send("never mind");
		assert.deepEqual(givenTo(id), ["zone", unknown, "never mind"]);
		page.addMessage({ id: "late", role: "tool", toolCallId: page.messages[1].toolCalls[0].id, content: "UTC" });
		await page.go();
		assert.deepEqual([codeOf(page), logOf(id).inputs.length], ["409", 2]);
	},

	async "regenerating removes a denied call, but none that the user or staff have allowed"(id) {
		const page = plain(one, id);
		await page.send("refund 5");
		await page.answer({ approved: false });
		assert.equal(await regenerate(page, "refund 5"), undefined);
		await page.approve();
		assert.equal(await regenerate(page, "refund 5"), "409");
		await Promise.all([page.send("refund 500"), allowAsStaff(id)]);
		await page.send("thanks");
		assert.deepEqual([await regenerate(page, "thanks"), await regenerate(page, "refund 500")], [undefined, "409"]);
		assert.deepEqual([linesOf(page, "tool"), logOf(id).refunds], [["paid", "paid"], 2]);
	},

	async "regenerating keeps what was allowed along with its prompt"(id) {
		const page = plain(one, id);
		await page.send(`ask ${JSON.stringify([{ id: "unsent", reason: "tool_call", toolCallId: "unsent", message: "Pay?" }])}`);
		page.addMessage({ id: "u", role: "user", content: "go on" });
		await page.go(approval(page.pendingInterrupts[0]));
		assert.deepEqual([await regenerate(page, "go on"), linesOf(page, "tool").includes("paid")], ["409", true]);
	},

	async "an answer that a worker of 1.13 has taken counts as an Allow, also without a result"(id) {
		await plain(one, id).send("refund 5");
		const asked = JSON.parse(savedOf(id));
		const finished = { ...asked, interrupts: [], questions: [], messages: [...asked.messages, { id: "a", role: "assistant", content: "Refunded." }] };
		const killed = { ...asked, run: { id: "r", runId: "r", cursor: "start", key: Buffer.alloc(32).toString("base64") } };
		for (const [name, thread] of Object.entries({ finished, killed })) {
			save(`${id}-${name}`, thread);
			const page = plain(watchful, `${id}-${name}`);
			page.setMessages(asked.messages.slice(0, 1));
			await page.go();
			assert.deepEqual([page.events.at(-1).type, logOf(page.threadId).inputs.length], ["RUN_ERROR", 0], name);
		}
	},

	async "staff's Allow for an expired interrupt does not reach the agent"(id) {
		const interrupt = { id: "i", reason: "tool_call", toolCallId: "c", metadata: { euros: 500 }, expiresAt: "2020-01-01T00:00:00Z" };
		const page = plain(one, id);
		await Promise.all([page.send(`ask ${JSON.stringify([interrupt])}`), allowAsStaff(id)]);
		await page.send("hello");
		assert.deepEqual([logOf(id).refunds, textOf(page)], [0, "re: hello"]);
	},

	async "a thread of 1.13 opens whole, and any of its calls counts as approved"(id) {
		save(id, paid);
		const page = await plain(one, id).open();
		assert.deepEqual(page.messages, paid.messages);
		assert.deepEqual([await regenerate(page, "refund 5"), await regenerate(page, "thanks"), await regenerate(page, "refund 5")], ["409", undefined, "409"]);
	},

	async "a thread that 1.13 has locked works again"(id) {
		save(id, locked);
		const page = await plain(one, id).open();
		await page.approve();
		await page.send("thanks");
		assert.deepEqual(givenTo(id), ["refund 5", "paid", "Refunded.", "thanks"]);
	},

	async "an interrupt without a message says what it is about, or fails its run"(id) {
		/** @param {string} name @param {object[]} interrupts */
		async function ask(name, ...interrupts) {
			const page = plain(one, `${id}-${name}`);
			await page.send(`ask ${JSON.stringify(interrupts.map((each) => ({ id: "i", reason: "confirmation", ...each })))}`);
			return page.events.at(-1).message ?? page.pendingInterrupts[0].message;
		}
		const failed = "The reply has failed.";
		assert.deepEqual(await Promise.all([
			ask("call", { toolCallId: "c", metadata: { euros: 5 } }), ask("metadata", { toolCallId: "unsent", metadata: { euros: 5 } }), ask("schema", { responseSchema: { type: "string" } }),
			ask("nothing", { metadata: {} }), ask("twice", { message: "A?" }, { message: "B?" }),
		]), ['Allow refund with {"euros":5,"to":"bob"}?', 'Allow {"euros":5}?', undefined, failed, failed]);
	},

	async "with staff, a user's edited arguments need the application's consent"(id) {
		const editedArgs = { euros: 9000 };
		await plain(one, id).send("refund 5");
		const page = await plain(one, id).open();
		await page.answer({ approved: true, editedArgs });
		assert.deepEqual([codeOf(page), logOf(id).refunds], ["400", 0]);
		await (await plain(one, id, { name: "lenient" }).open()).answer({ approved: true, editedArgs });
		assert.deepEqual(logOf(id).inputs[1].resume[0].payload.editedArgs, editedArgs);
	},

	async "an expired interrupt takes no Allow, and the next run cancels it"(id) {
		const interrupt = { id: "i", reason: "tool_call", toolCallId: "c", expiresAt: "2020-01-01T00:00:00Z" };
		const page = plain(one, id);
		await page.send(`ask ${JSON.stringify([interrupt])}`);
		const late = plain(two, id);
		await late.go(approval(interrupt));
		assert.deepEqual([codeOf(late), late.pendingInterrupts], ["409", []]);
		page.addMessage({ id: "u", role: "user", content: "hello" });
		const resume = [{ interruptId: "i", status: "cancelled" }];
		await page.go({ resume });
		assert.deepEqual([logOf(id).inputs[1].resume, givenTo(id).slice(1)], [resume, ["The call was not allowed.", "hello"]]);
	},

	async "an edit counts, although its tab must cancel an expired interrupt with it"(id) {
		const page = plain(one, id);
		await page.send(`ask ${JSON.stringify([{ id: "i", reason: "tool_call", toolCallId: "c", expiresAt: "2020-01-01T00:00:00Z" }])}`);
		page.setMessages([{ ...page.messages[0], content: "edited" }]);
		await page.go({ resume: [{ interruptId: "i", status: "cancelled" }] });
		assert.deepEqual(linesOf(page), ["edited", "re: edited"]);
	},

	async "if the worker dies after an Allow, the tab and the model hear that the call may have run"(id) {
		const doomed = await Worker.start(impatient);
		const page = plain(watchful, id);
		await page.send("refund 5");
		void (await plain(doomed, id).open()).answer({ approved: true, isStuck: true }).catch(() => {});
		await until(() => logOf(id).refunds);
		await doomed.kill();
		await page.open();
		assert.deepEqual([page.events.at(-1).message, linesOf(page, "tool")], ["The reply was interrupted.", [unknown]]);
		await page.send("well?");
		assert.deepEqual([givenTo(id), logOf(id).refunds], [["refund 5", unknown, "well?"], 1]);
	},

	async "Stop ends a dead worker's run"(id) {
		const doomed = await Worker.start();
		await plain(doomed, id).startSlow();
		const viewer = await plain(one, id).joinSlow();
		await doomed.kill();
		assert.equal(await (await viewer.stop()).json(), true);
		await viewer.done;
		await viewer.send("again");
		assert.equal(textOf(viewer), "re: again");
	},

	async "a subagent goes on after staff's approval"(id) {
		const page = plain(one, id);
		await Promise.all([page.send("refund 500 nested"), allowAsStaff(id)]);
		const steps = page.events.map((/** @type {any} */ { type }) => type).filter((/** @type {string} */ type) => type.startsWith("SUBAGENT"));
		assert.deepEqual([textOf(page), steps], ["Refunded.", ["SUBAGENT_STARTED", "SUBAGENT_FINISHED"]]);
	},

	async "by default, raw events reach neither the page nor the relay"(id) {
		const page = plain(one, id);
		await page.send("snapshot");
		assert.doesNotMatch(JSON.stringify([page.events, await eventsOf(id, 1)]), /"RAW"|rawEvent/);
	},
});
