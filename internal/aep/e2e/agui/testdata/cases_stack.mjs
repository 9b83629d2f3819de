// The cases that every pair of a front end and an agent must pass.
import assert from "node:assert/strict";
import { connect } from "@sluice-relay/client";
import { logOf, proceed } from "./cases_agent.mjs";
import { approval, eventsOf, firstHalf, inThreads, linesOf, plain, questionOf, relay, rowOf, staff, textOf, until, whole, withoutRelay, Worker } from "./cases_rig.mjs";

/** @import { OpenTab } from "./cases_rig.mjs" */

/**
 * `settings` are for the workers that a case ends.
 * @param {{label: string, front: OpenTab, name?: string, workers: Worker[], settings?: object}} stack
 */
export function casesOf({ label, front, name, workers: [one, two], settings }) {
	/** @type {OpenTab} */
	const tab = async (worker, id, more) => front(worker, id, { name, ...more });
	/** @type {OpenTab} */
	const load = async (worker, id, more) => (await tab(worker, id, more)).open();
	/** Starts a slow reply in one tab, and joins it in another. @param {string} id */
	const twoViewers = async (id, first = one, second = two) => [await (await tab(first, id)).startSlow(), await (await tab(second, id)).joinSlow()];

	/** Lets a slow reply go on, and checks that each page gets all of it. @param {any[]} pages */
	async function checkWhole(pages) {
		proceed(pages[0].threadId);
		await Promise.all(pages.map(({ done }) => done));
		for (const page of pages) assert.deepEqual([textOf(page), page.events.at(-1).type], [whole, "RUN_FINISHED"]);
	}

	const together = inThreads({
		async "a reload in mid-reply joins the run on another worker"(id) {
			const first = await tab(one, id);
			await first.send("hi");
			await first.startSlow();
			first.leave();
			const second = await (await tab(two, id)).joinSlow();
			await checkWhole([second]);
			assert.deepEqual(linesOf(second, "user"), ["hi", `slow ${id}`]);
			const later = await load(one, id);
			assert.deepEqual([later.messages, later.state], [second.messages, second.state]);
			assert.equal(logOf(id).inputs.length, 2);
		},

		async "the second of two viewers stops the run, and sends again at once"(id) {
			const [first, second] = await twoViewers(id);
			second.abortRun();
			await Promise.all([first.done, second.done]);
			for (const page of [first, second]) assert.deepEqual([textOf(page), page.events.at(-1).outcome], [firstHalf, { type: "cancelled" }]);
			assert.deepEqual(second.messages, first.messages);
			assert.deepEqual((await load(one, id)).messages, first.messages);
			await second.send("again");
			assert.equal(textOf(second), "re: again");
			await until(() => logOf(id).disconnects === 1);
		},

		async "an interrupt outlives its worker, and counts once for two tabs"(id) {
			const doomed = await Worker.start(settings);
			await (await tab(doomed, id)).send("refund 5");
			assert.equal((await rowOf(id)).state, "waiting");
			await doomed.kill();
			const tabs = [await load(one, id), await load(two, id)];
			await Promise.all(tabs.map((page) => page.approve()));
			assert.deepEqual(tabs.map(({ events }) => events.at(-1).type).sort(), ["RUN_ERROR", "RUN_FINISHED"]);
			for (const page of tabs) {
				await page.send("thanks");
				assert.equal(textOf(page), "re: thanks");
			}
			assert.deepEqual([logOf(id).refunds, (await rowOf(id)).open_questions ?? 0], [1, 0]);
		},

		async "staff approve, the user cannot, and her page sees one run"(id) {
			const page = await tab(one, id);
			const done = page.send("refund 500");
			const question = await questionOf(id);
			const own = await tab(two, id);
			own.setMessages(page.messages);
			const refused = own.go(approval(logOf(id).interrupts[0]));
			await until(() => own.events.length > 0);
			assert.equal(logOf(id).refunds, 0, "the user has approved for herself");
			await staff.command(id, "control.attention.respond", { answer: { option: "allow" } }, { question });
			await Promise.all([done, refused]);
			assert.deepEqual([textOf(page), page.pendingInterrupts, logOf(id).refunds], ["Refunded.", [], 1]);
			assert.equal(page.events.filter((/** @type {any} */ { type }) => type === "RUN_STARTED").length, 1);
			assert.equal(own.events.at(-1).type, "RUN_ERROR");
			assert.equal((await rowOf(id)).usage.input_tokens, 200);
			assert.match((await eventsOf(id, 1)).find(({ type }) => type === "attention.requested").data.prompt, /500/);
		},

		async "Bob cannot read Alice's thread"(id) {
			const alice = await tab(one, id);
			await alice.send("hi");
			assert.deepEqual((await load(two, id, { user: "bob" })).messages, []);
			await alice.startSlow();
			const bob = await load(two, id, { user: "bob" });
			assert.deepEqual([bob.messages, bob.state], [[], {}]);
			await checkWhole([alice, await (await tab(two, id)).joinSlow()]);
		},

		async "Bob cannot stop Alice's run, but she can in the same way"(id) {
			const alice = await (await tab(one, id)).startSlow();
			await (await tab(two, id, { user: "bob" })).stop();
			await checkWhole([alice]);
			await alice.startSlow();
			await (await tab(two, id)).stop();
			await alice.done;
			assert.deepEqual(alice.events.at(-1).outcome, { type: "cancelled" });
		},

		async "Bob can neither continue Alice's thread nor answer its interrupt"(id) {
			const alice = await tab(one, id);
			const bob = await tab(two, id, { user: "bob" });
			const refused = () => {}; // a front end may throw
			await alice.send("hi");
			await bob.send("mine").catch(refused);
			await alice.send("refund 5");
			await bob.go(approval(alice.pendingInterrupts[0])).catch(refused);
			assert.deepEqual([linesOf(bob), logOf(id).inputs.length, logOf(id).refunds], [["mine"], 2, 0]);
			await alice.approve();
			assert.deepEqual([linesOf(await load(two, id), "user"), logOf(id).refunds], [["hi", "refund 5"], 1]);
		},
	}, `${label}: `);

	/** These do not depend on the agent. */
	const ofFront = inThreads({
		async "a deploy lets a reply finish, also for a viewer on another worker"(id) {
			const old = await Promise.all([Worker.start(settings), Worker.start(settings)]);
			const pages = await twoViewers(id, ...old);
			await Promise.all(old.map((worker) => worker.drain()));
			await checkWhole(pages);
			for (const worker of old) assert.deepEqual(await worker.exited, [0, null]);
		},

		async "an idle tab joins another tab's run, if it follows the relay"(id) {
			const sluice = connect({ url: relay, token: "token-of-alice-herself" });
			const idle = await load(two, id);
			const filter = { session: id, type: "run.started" };
			const started = sluice.follow({ filter, cursor: (await sluice.sessions({ filter })).cursor }).next();
			const pages = await Promise.all([plain(one, id).startSlow(), started.then(idle.joinSlow)]);
			await sluice.close();
			await checkWhole(pages);
		},
	}, `${label}: `);

	const alone = inThreads({
		async "a reply survives a killed relay"(id) {
			const pages = await twoViewers(id);
			await withoutRelay(() => proceed(id));
			await checkWhole(pages);
		},
	}, `${label}: `);

	return { together, ofFront, alone };
}
