// The cases that need only AG-UI's own client.
import assert from "node:assert/strict";
import { HttpAgent } from "@ag-ui/client";
import { connect } from "@sluice-relay/client";
import { logOf, proceed, scripted } from "./cases_agent.mjs";
import { postsOf } from "./cases_posts.mjs";
import { approval, eventsOf, impatient, inThreads, linesOf, plain, questionOf, relay, savedOf, staff, textOf, until, whole, withoutRelay, Worker } from "./cases_rig.mjs";
import { casesOf } from "./cases_stack.mjs";

const [one, two, watchful] = await Promise.all([Worker.start(), Worker.start(), Worker.start(impatient)]);
const stack = casesOf({ label: "plain", front: plain, workers: [one, two] });

/** Joins neighbouring deltas, and leaves out the run's start, as Threads may. @param {any[]} events */
function joined(events) {
	/** @type {any[]} */
	const all = [];
	for (const event of JSON.parse(JSON.stringify(events.slice(1)))) {
		delete event.metadata; // the messages have it
		if (typeof event.delta === "string" && all.at(-1).type === event.type) all.at(-1).delta += event.delta;
		else all.push(event);
	}
	return all;
}

/** Has the agent repeat two prompts, checks that every tab keeps them, and returns the relay's events. @param {Worker} worker @param {string} id */
async function repeatPrompts(worker, id) {
	const page = plain(worker, id, { name: "lenient" });
	await page.send("snapshot first-secret");
	await page.send("snapshot second-secret");
	for (const tab of [page, await plain(worker, id).open()]) {
		assert.deepEqual(linesOf(tab), ["snapshot first-secret", "Noted.", "snapshot second-secret", "Noted."]);
		assert.deepEqual(linesOf(tab.state, "user"), ["snapshot first-secret", "snapshot second-secret"]);
	}
	const texts = (await eventsOf(id, 2)).map((event) => JSON.stringify(event));
	assert(texts.some((text) => text.includes("Noted.")));
	return texts;
}

/** Starts a slow reply, and waits for its checkpoint. It returns the worker. @param {string} id */
async function startDoomed(id) {
	const doomed = await Worker.start(impatient);
	await plain(doomed, id).startSlow();
	await until(() => savedOf(id).includes("found"));
	return doomed;
}

export const together = { ...stack.together, ...stack.ofFront, ...postsOf(one, two, watchful), ...inThreads({
	async "every kind of event arrives as it does from the agent, with a result of 2 MiB"(id) {
		const messages = [{ id: "u", role: /** @type {const} */ ("user"), content: "everything" }];
		const direct = new HttpAgent({ url: scripted, threadId: id, initialMessages: messages });
		/** @type {object[]} */
		const events = [];
		await direct.runAgent({ runId: "run" }, { onEvent: ({ event }) => void events.push(event) });
		const through = plain(one, id, { name: "lenient" });
		through.setMessages(messages);
		await through.go({ runId: "run" });
		assert.deepEqual(joined(through.events), joined(events));
		for (const page of [through, await plain(two, id).open()]) assert.deepEqual([page.messages, page.state], [direct.messages, direct.state]);
		await through.send("more");
		assert.equal(linesOf(await plain(two, id).open(), "activity").length, 1, "a later run has dropped the activity");
	},

	async "a stale tab loses no turn, and regenerating replaces the reply"(id) {
		await plain(one, id).send("a");
		await plain(two, id).send("b");
		const page = await plain(one, id).open();
		page.setMessages(page.messages.slice(0, -1));
		await page.go();
		assert.deepEqual(linesOf(await plain(two, id).open()), ["a", "re: a", "b", "re: b"]);
	},

	async "the result of a tool in the page counts once for two tabs"(id) {
		await plain(one, id).send("zone");
		const tabs = [await plain(one, id).open(), await plain(two, id).open()];
		for (const page of tabs) {
			page.addMessage({ id: crypto.randomUUID(), role: "tool", toolCallId: page.messages[1].toolCalls[0].id, content: "UTC" });
			await page.go();
		}
		assert.deepEqual([textOf(tabs[0]), tabs[1].events.at(-1).code, logOf(id).inputs.length], ["re: UTC", "409", 2]);
	},

	async "a bad ID and a busy thread refuse a post, and save nothing of it"(id) {
		const wild = plain(one, `${id}*`);
		await wild.send("hi");
		assert.deepEqual([wild.events.at(-1).code, savedOf(`${id}*`)], ["400", ""]);
		const first = await plain(one, id).startSlow();
		const second = plain(two, id);
		await second.send("too early");
		proceed(id);
		await first.done;
		assert.deepEqual([second.events.at(-1).code, savedOf(id).includes("too early"), textOf(first)], ["409", false, whole]);
	},

	async "a new thread cannot take over another agent's session"(id) {
		const other = connect({ url: relay, token: "token-of-the-server", agent: "other" });
		const types = ["session.started", "session.ended"];
		for (const type of types) other.session(`${id}-${type}`).emit(type);
		await other.close();
		for (const type of types) {
			const page = plain(one, `${id}-${type}`);
			await page.send("mine");
			assert.deepEqual([page.events.at(-1).code, savedOf(page.threadId)], ["404", ""]);
		}
	},

	async "a late Stop spares the next run"(id) {
		const page = plain(one, id);
		await page.send("hi");
		const ended = page.shownRun;
		await page.startSlow();
		assert.equal(await (await plain(two, id).post("stop", ended)).json(), false);
		proceed(id);
		await page.done;
		assert.equal(textOf(page), whole);
	},

	async "an approval counts for the saved call, whatever the page posts"(id) {
		const page = plain(one, id);
		await page.send("refund 5");
		page.messages[1].toolCalls[0].function.arguments = '{"euros":5000}';
		await page.approve();
		assert.deepEqual([logOf(id).inputs[1].messages.at(-1).toolCalls[0].function.arguments, logOf(id).refunds], ['{"euros":5}', 1]);
	},

	async "a stale tab's approval does not count for a later interrupt with the same ID"(id) {
		const page = plain(one, id);
		await page.send("refund 5 same");
		assert.equal(page.pendingInterrupts[0].id, "same");
		for (const refunds of [1, 2]) {
			const stale = await plain(two, id).open();
			await page.approve();
			await page.send("refund 90 same");
			await stale.approve();
			assert.deepEqual([stale.events.at(-1).code, logOf(id).refunds], ["409", refunds]);
		}
		const subagent = page.events.findLast((/** @type {any} */ { type }) => type === "SUBAGENT_FINISHED");
		assert.deepEqual(subagent.outcome.interruptIds, [page.pendingInterrupts[0].id]);
		await (await plain(two, id).open()).approve();
		assert.deepEqual([logOf(id).inputs.at(-1).resume[0].interruptId, logOf(id).refunds], ["same", 3]);
	},

	async "the agent gets its own run's ID, and no command in any spelling"(id) {
		const page = plain(one, id);
		const forwardedProps = { command: { resume: true }, Command: { resume: true }, theme: "dark" };
		await page.send("refund 5");
		await page.go({ ...approval(page.pendingInterrupts[0]), runId: "posted", forwardedProps });
		const [, input] = logOf(id).inputs;
		assert.deepEqual(input.forwardedProps, { theme: "dark" });
		assert.deepEqual([input.runId, page.events.at(-1).runId], [(await eventsOf(id, 2)).at(-1).run, "posted"]);
	},

	async "without staff, only an answer loses its command"(id) {
		const page = plain(await Worker.start({ hasStaff: false }), id);
		const forwardedProps = { command: { update: { euros: 5000 } } };
		page.addMessage({ id: "u", role: "user", content: "refund 5" });
		await page.go({ forwardedProps });
		await page.go({ ...approval(page.pendingInterrupts[0]), forwardedProps });
		assert.deepEqual(logOf(id).inputs.map((input) => input.forwardedProps), [forwardedProps, {}]);
	},

	async "small posts cannot grow a thread without end"(id) {
		const ends = [];
		for (let count = 0; count < 9; count++) {
			const messages = ["x".repeat(4_000_000), "hi"].map((content) => ({ id: crypto.randomUUID(), role: "user", content }));
			const body = JSON.stringify({ threadId: id, runId: "run", messages, tools: [], context: [] });
			// AG-UI's client takes no snapshot of this size.
			const response = await fetch(`${one.url}/plain/default`, { method: "POST", headers: { user: "alice", "content-type": "application/json" }, body });
			ends.push(/"code":"(\d+)"/.exec((await response.text()).slice(-200))?.[1]);
		}
		assert.deepEqual(ends, [...Array(8), "413"]);
	},

	async "an approval is not used up while the agent is down"(id) {
		const page = plain(one, id);
		await page.send("refund 5");
		logOf(id).isDown = true;
		await page.approve();
		logOf(id).isDown = false;
		assert.equal(page.events.at(-1).type, "RUN_ERROR");
		assert.deepEqual((await plain(two, id).open()).pendingInterrupts, page.pendingInterrupts);
		await page.approve();
		assert.deepEqual([textOf(page), linesOf(page, "tool"), logOf(id).refunds], ["Refunded.", ["paid"], 1]);
	},

	async "after staff have stopped a run, the next one cancels their interrupt"(id) {
		const page = plain(one, id);
		const done = page.send("refund 500");
		await questionOf(id);
		await staff.command(id, "control.cancel", { scope: "run" });
		await done;
		await page.send("never mind");
		assert.deepEqual(logOf(id).inputs[1].resume, [{ interruptId: logOf(id).interrupts[0].id, status: "cancelled" }]);
	},

	async "a dead worker's run fails for its viewers, and the thread goes on"(id) {
		const doomed = await startDoomed(id);
		const viewer = await plain(watchful, id).joinSlow();
		await doomed.kill();
		await viewer.done;
		assert.deepEqual([viewer.events.at(-1).type, viewer.events.at(-1).message], ["RUN_ERROR", "The reply was interrupted."]);
		await viewer.send("again");
		const later = await plain(one, id).open();
		assert.deepEqual([textOf(later), linesOf(later).includes("found")], ["re: again", true]);
	},

	async "a page that loses its connection can join again"(id) {
		const page = await plain(one, id).startSlow();
		page.leave();
		await page.done;
		await page.joinSlow();
		proceed(id);
		await page.done;
		assert.deepEqual([textOf(page), linesOf(page, "reasoning")], [whole, ["hmm"]]);
	},

	async "by default, no prompt reaches the relay, even in a snapshot"(id) {
		const texts = await repeatPrompts(await Worker.start({ publishPrompts: undefined }), id);
		assert.deepEqual(texts.filter((text) => text.includes("-secret")), []);
	},

	async "with publishPrompts, the prompts and their snapshot reach the relay"(id) {
		const texts = (await repeatPrompts(one, id)).filter((text) => text.includes("second-secret"));
		assert(texts.some((text) => text.includes("MESSAGES_SNAPSHOT")));
		assert(texts.some((text) => !text.includes("x.chat.message.chunk")));
	},
}) };

export const alone = { ...stack.alone, ...inThreads({
	async "a thread outlasts the relay's history, and so does a dead worker's checkpoint"(id) {
		await plain(one, id).send("refund 5");
		const doomed = await startDoomed(`${id}-dead`);
		await doomed.kill();
		await withoutRelay(() => console.log('"lose the history"'));
		assert(linesOf(await plain(watchful, `${id}-dead`).open()).includes("found"));
		const page = await plain(two, id).open();
		await page.approve();
		assert.equal(textOf(page), "Refunded.");
	},
}) };
