// What a page must not lose: a prompt, its error, or a call of its tools. And what it makes of a silent worker.
import assert from "node:assert/strict";
import { AsyncLocalStorage } from "node:async_hooks";
import { mock } from "node:test";
import { setImmediate as nextTask, setTimeout as sleep } from "node:timers/promises";
import { tool } from "ai";
import { z } from "zod";
import { App, call, callsOf, chunks, gate, line, plain, say, streamSteps, textOf, until, user } from "./package_rig.mjs";

const interrupted = "The reply was interrupted.";
const file = /** @type {const} */ ({ type: "file", mediaType: "text/plain", url: "data:,hi" });
const pageTool = tool({ inputSchema: z.object({}), outputSchema: z.string() });

/** Opens a tab with a watch of its own. Its transcript arrives when `delay` resolves. @param {App} app @param {object} [options] for the watch @param {object} [tabOptions] */
async function open(app, options, tabOptions) {
	const tab = await app.tab({ ...tabOptions, watch: false });
	const { chat, transport } = tab;
	const page = Object.assign(tab, { delay: Promise.resolve(), problems: /** @type {unknown[]} */ ([]), watch });
	function watch() {
		void transport.watch({
			async onChange() {
				const transcript = plain(app.saved);
				page.loads++;
				await page.delay;
				chat.messages = transcript;
				void chat.resumeStream();
				return transcript;
			},
			onQuestions: (questions) => { page.questions = questions; },
			onProblem: (error) => page.problems.push(error),
			addToolOutput: chat.addToolOutput,
			...options,
		});
	}
	return page;
}

/** Has the next reply wait in its middle, until the returned function is called. @param {App} app */
function holdReply(app) {
	const usual = app.generate;
	const { opened, open } = gate();
	app.generate = () => {
		app.generate = usual;
		return chunks(...say("One. "), { type: "finish-step" }, opened, ...say("Two."));
	};
	return open;
}

/** Sends a prompt that another one overtakes. @param {object} [options] for the watch */
async function loseRace(options) {
	const app = new App();
	const proceed = holdReply(app);
	let isFirst = true;
	async function fetch(/** @type {unknown} */ _, /** @type {any} */ { body }) {
		if (isFirst) await app.post("faster");
		isFirst = false;
		return app.post(JSON.parse(body));
	}
	const page = await open(app, options, { transport: { fetch } });
	page.watch();
	await until(() => page.loads === 2);
	await page.chat.sendMessage({ text: "slower", files: [file] });
	await until(() => page.lines().join() === "faster,One. " && page.chat.status === "streaming");
	proceed();
	await until(() => page.lines().join() === "faster,One. Two." && page.chat.status !== "streaming");
	return { app, page };
}

/** Leaves calls of the page's tools open, with no tab reading. @param {string[]} names */
async function leaveCalls(...names) {
	const app = new App();
	const steps = [names.map((name) => call(name)), say("Thanks.")];
	app.generate = (turn) => streamSteps(turn, steps, Object.fromEntries(names.map((name) => [name, pageTool])));
	await app.finish("go");
	return app;
}

/** Starts a run that waits for an answer, on a worker with a line of its own. @param {number} interruptAfter */
async function startAsking(interruptAfter) {
	const way = await line();
	const app = new App({ url: way.url }, interruptAfter);
	app.generate = async ({ ask }) => chunks(...say((await ask("Sure?")).option));
	await app.post("go");
	await until(async () => (await app.row()).open_questions === 1);
	return { app, way };
}

/** Cuts a worker off from the relay while its tool works. `finish` lets it save the rest of its reply. */
async function interruptCall() {
	const way = await line();
	const app = new App({ url: way.url }, 3000);
	const paying = gate();
	const pay = tool({ inputSchema: z.object({}), execute: () => paying.opened.then(() => "paid") });
	app.generate = (turn) => streamSteps(turn, [[...say("One. "), call("pay")], say("Two.")], { pay });
	const page = await open(app);
	const sent = page.chat.sendMessage({ text: "go" });
	await until(() => page.lines()[1] === "One. " && callsOf(page.chat.lastMessage).length === 1);
	way.set("cut");
	await sent;
	async function finish() {
		paying.open();
		await until(() => textOf(app.saved[1]) === "One. Two.");
	}
	return { app, page, finish };
}

/** Does what a page may do on focus, and checks that the saved reply stays. @param {App} app @param {Awaited<ReturnType<typeof open>>} page */
async function reloadAndResume(app, { chat }) {
	const transcript = plain(app.saved);
	chat.messages = plain(transcript);
	await chat.resumeStream();
	assert.deepEqual([plain(chat.messages), chat.error?.message], [transcript, interrupted]);
}

/** Returns a client whose lists first wait for `link.wait`, as if that were the network. @param {App} app */
function slowClient(app) {
	const link = { wait: /** @type {(signal?: AbortSignal) => unknown} */ (() => {}) };
	const sluice = {
		...app.sluice,
		async sessions(/** @type {{signal?: AbortSignal}} */ options) {
			await link.wait(options.signal);
			return app.sluice.sessions(options);
		},
	};
	return { link, sluice };
}

export const together = {
	async "a prompt is posted although the user leaves during the look-up"() {
		const app = new App();
		const { link, sluice } = slowClient(app);
		const { transport } = await app.tab({ transport: { sluice }, watch: false });
		/** @param {string} text @param {AbortSignal} abortSignal */
		const send = (text, abortSignal) => transport.sendMessages(/** @type {any} */ ({ chatId: "c", trigger: "submit-message", messages: [user(text, text)], abortSignal }));
		await assert.rejects(send("aborted before", AbortSignal.abort()));
		const { opened, open: respond } = gate();
		link.wait = () => opened;
		const leaving = new AbortController();
		const sending = send("hi", leaving.signal);
		leaving.abort();
		await assert.rejects(sending);
		respond();
		await until(() => app.saved.length > 0);
		assert.equal(textOf(app.saved[0]), "hi");
	},

	async "the page gets a refused prompt back, until it sends the next"() {
		/** @type {any[]} */
		const refusals = [];
		const { page } = await loseRace({ onRefusal: (/** @type {unknown} */ refusal) => refusals.push(refusal) });
		assert.deepEqual(refusals.map(({ error, text, files }) => [error.statusCode, text, files]), [[409, "slower", [file]]]);
		assert.equal(page.chat.status, "ready");
		await page.chat.sendMessage({ text: "slower" });
		assert.deepEqual(refusals.slice(1), [undefined]);
	},

	async "without onRefusal the error outlasts the faster reply, and no later one"() {
		const { app, page } = await loseRace();
		const message = page.chat.error?.message;
		assert.ok(message);
		await page.chat.resumeStream();
		assert.equal(page.chat.error?.message, message);
		const proceed = holdReply(app);
		await app.post("later");
		await until(() => page.lines()[3] === "One. " && page.chat.status === "streaming");
		proceed();
		await until(() => page.chat.status === "ready");
	},

	async "a reply that has started in spite of a 504 ends without the error"() {
		for (const kind of ["regenerate", "no transcript", "no watch"]) {
			const app = new App();
			await app.finish("go");
			const proceed = holdReply(app);
			async function fetch(/** @type {unknown} */ _, /** @type {any} */ { body }) {
				await app.post(JSON.parse(body));
				return new Response("Too late.", { status: 504 });
			}
			function onChange() {
				page.loads++;
				page.chat.messages = plain(app.saved);
				void page.chat.resumeStream();
			}
			const page = await open(app, kind === "no transcript" ? { onChange } : {}, { transport: { fetch } });
			if (kind !== "no watch") {
				page.watch();
				await until(() => page.loads === 2);
			}
			await (kind === "regenerate" ? page.chat.regenerate() : page.chat.sendMessage({ text: "more" }));
			await until(async () => (await app.row()).run);
			if (kind === "no watch") onChange();
			await until(() => page.lines().at(-1) === "One. " && page.chat.status === "streaming");
			proceed();
			await until(() => page.lines().at(-1) === "One. Two." && page.chat.status !== "streaming");
			assert.equal(page.chat.error, undefined, kind);
		}
	},

	async "an interrupted reply does not hide a fuller one in the transcript"() {
		const { page, finish } = await interruptCall();
		await finish();
		page.watch();
		await until(() => page.loads === 2);
		await page.chat.resumeStream();
		assert.deepEqual([page.lines(), page.chat.error?.message], [["go", "One. Two."], interrupted]);
	},

	async "nor if the page loads that by itself, whatever the tab has read or loaded before"() {
		for (const hasWatch of [false, true]) {
			const { app, page, finish } = await interruptCall();
			if (hasWatch) {
				page.watch();
				await until(() => page.loads === 2);
				await page.chat.resumeStream();
			}
			await finish();
			await reloadAndResume(app, page);
		}
	},

	async "nor in a tab that has only watched"() {
		const { app, way } = await startAsking(3000);
		const page = await open(app, { onChange() {} });
		page.watch();
		await until(() => page.questions.length === 1);
		way.set("cut");
		await until(() => page.questions.length === 0);
		app.saved[1].parts = [{ type: "text", text: "Saved later.", state: "done" }];
		await reloadAndResume(app, page);
	},

	async "an interrupted call fails again after the transcript is loaded, also in a tab that has not read it"() {
		const way = await line();
		const app = new App({ url: way.url }, 3000);
		app.generate = (turn) => {
			const pay = tool({ inputSchema: z.object({}), execute: (_, { toolCallId }) => turn.ask("Pay?", { toolCallId }) });
			return streamSteps(turn, [[...say("Wait."), call("pay")]], { pay });
		};
		let calls = 0;
		const reader = await open(app, {}, { chat: { onToolCall: () => void calls++ } });
		const late = await open(app);
		const loading = gate();
		late.delay = loading.opened;
		late.watch();
		const watcher = await open(app, { onChange() {} });
		watcher.watch();
		const sent = reader.chat.sendMessage({ text: "go" });
		await until(() => late.questions.length === 1 && watcher.questions.length === 1);
		const [question] = late.questions;
		way.set("cut");
		await until(async () => !(await app.row()).connected);
		await assert.rejects(reader.transport.answer(question, "allow"), { kind: "refused", reason: "no-route", message: /^The server that was replying/ });
		await sent;
		await until(() => late.questions.length === 0 && watcher.questions.length === 0);
		loading.open();
		await until(() => late.chat.error?.message === interrupted && callsOf(late.chat.lastMessage)[0]?.state === "output-error");

		// A page may also load the transcript by itself, as on focus.
		const shown = [];
		for (const { chat, lines } of [reader, reader, late, watcher]) {
			chat.messages = plain(app.saved);
			await chat.resumeStream();
			shown.push([...lines(), chat.error?.message, ...callsOf(chat.lastMessage).map(({ state }) => state)]);
		}
		assert.deepEqual(shown, Array(4).fill(["go", "Wait.", interrupted, "output-error"]));
		assert.equal(calls, 1);
	},

	async "a prompt that is sent before or while the transcript loads shows during the reply"() {
		for (const isLoading of [false, true]) {
			const app = new App();
			app.saved = [user("u", "old")];
			const proceed = holdReply(app);
			const page = await open(app);
			const loading = gate();
			page.delay = loading.opened;
			if (isLoading) page.watch();
			await until(() => page.loads === Number(isLoading));
			const sent = page.chat.sendMessage({ text: "new" });
			await until(() => page.lines().at(-1) === "One. ");
			if (!isLoading) page.watch();
			loading.open();
			await until(() => page.lines().slice(0, 2).join() === "old,new");
			assert.equal(page.chat.status, "streaming");
			proceed();
			await sent;
			await until(() => page.lines().join() === "old,new,One. Two.");
		}
	},

	async "a transcript from the middle of a reply does not replace its end for good"() {
		const app = new App();
		const proceed = holdReply(app);
		const page = await open(app);
		const sent = page.chat.sendMessage({ text: "new" });
		await until(() => page.lines()[1] === "One. ");
		const loading = gate();
		page.delay = loading.opened;
		page.watch();
		await until(() => page.loads === 1);
		proceed();
		await sent;
		loading.open();
		await until(() => page.loads > 1 && page.lines()[1] === "One. Two.");
	},

	async "a transcript from the middle of a reply does not hide what has been written"() {
		const app = new App();
		const proceed = holdReply(app);
		const page = await open(app);
		const loading = gate();
		page.delay = loading.opened;
		const sent = page.chat.sendMessage({ text: "new" });
		await until(() => page.lines()[1] === "One. " && textOf(app.saved[1]) === "One. ");
		app.saved[1].parts = []; // as it was when the reply began
		page.watch();
		await until(() => page.loads === 1);
		const before = page.chat.messages;
		loading.open();
		await until(() => page.chat.messages !== before && page.lines().join() === "new,One. ");
		assert.equal(page.chat.status, "streaming");
		proceed();
		await sent;
		assert.equal(page.lines().join(), "new,One. Two.");
	},

	async "a resume that has failed is repeated, although the watch has lost nothing"() {
		const app = new App();
		const proceed = holdReply(app);
		const { link, sluice } = slowClient(app);
		const page = await open(app, {}, { transport: { sluice } });
		page.watch();
		await until(() => page.loads === 2);
		link.wait = () => Promise.reject(new Error("No answer."));
		await app.post("go");
		await until(() => page.loads === 3 && page.chat.error?.message === "No answer.");
		link.wait = () => {};
		await until(() => page.lines().join() === "go,One. " && page.chat.status === "streaming" && !page.chat.error);
		proceed();
	},

	async "a resume that fails does not fail a prompt that has overtaken it"() {
		const app = new App();
		const proceed = holdReply(app);
		const { link, sluice } = slowClient(app);
		/** @type {unknown[]} */
		const errors = [];
		const page = await open(app, {}, { transport: { sluice }, chat: { onError: (/** @type {unknown} */ error) => errors.push(error) } });
		const looking = gate();
		const timeout = gate();
		link.wait = async () => {
			link.wait = () => {};
			looking.open();
			await timeout.opened;
			throw new Error("No answer.");
		};
		const resumed = page.chat.resumeStream();
		await looking.opened;
		const sent = page.chat.sendMessage({ text: "go" });
		await until(() => page.lines()[1] === "One. ");
		timeout.open();
		proceed();
		await Promise.all([resumed, sent]);
		assert.deepEqual([errors, page.lines()], [[], ["go", "One. Two."]]);
	},

	async "a returning tab runs the tools that are safe to repeat"() {
		const app = await leaveCalls("zone", "broken");
		let runs = 0;
		const repeatable = { zone: () => sleep(50, `zone ${++runs}`), broken: () => Promise.reject(new Error("No.")) };
		const page = await open(app, { repeatable });
		page.watch();
		await until(() => page.lines()[1] === "Thanks." && page.chat.status === "ready");
		assert.deepEqual(callsOf(app.saved[1]).map(({ output, errorText }) => output ?? errorText), ["zone 1", "No."]);
		assert.deepEqual([runs, page.problems], [1, []]);
	},

	async "it runs no other tool, and none twice"() {
		const app = await leaveCalls("zone", "toString");
		let runs = 0;
		const page = await open(app, { repeatable: { zone: () => ++runs }, onRefusal() {} }, { transport: { fetch: () => new Response("No.", { status: 503 }) } });
		page.watch();
		await until(() => callsOf(page.chat.lastMessage)[0]?.output === 1);
		assert.equal(callsOf(page.chat.lastMessage)[1].state, "input-available");
		await page.chat.sendMessage({ text: "refused" }); // which has the transcript loaded again
		await until(() => callsOf(page.chat.lastMessage)[0]?.state === "input-available");
		assert.equal(runs, 1);
	},

	async "it runs none while a run is open"() {
		const { app } = await startAsking(30_000);
		app.saved[1].parts = [{ type: "tool-zone", toolCallId: "zone", state: "input-available", input: {} }];
		let runs = 0;
		const page = await open(app, { repeatable: { zone: () => ++runs } });
		page.watch();
		await until(() => page.loads === 2 && page.questions.length === 1 && page.chat.status !== "ready");
		assert.equal(runs, 0);
	},

	async "a new tab offers an overdue run's question only when its worker is back"() {
		const { app, way } = await startAsking(3000);
		way.set("silent");
		await until(async () => (await app.sluice.sessions({ filter: { session: app.session }, since: "1800ms" })).sessions.length === 0);
		/** @type {number[]} */
		const counts = [];
		const page = await open(app, { onQuestions: (/** @type {unknown[]} */ { length }) => counts.push(length) });
		page.watch();
		await until(() => counts.length > 0);
		assert.deepEqual(counts, [0]);
		way.set("up");
		await until(() => counts.at(-1) === 1);
	},

	async "a dead worker is noticed on a link that is slower than the first look's limit"() {
		const { app, way } = await startAsking(2000);
		const { link, sluice } = slowClient(app);
		const { chat } = await app.tab({ transport: { sluice } });
		await until(() => chat.status !== "ready");
		link.wait = (signal) => sleep(500, undefined, { signal });
		way.set("silent");
		await until(() => chat.error?.message === interrupted);
	},

	async "a look that waits for an outage to end does not count against the worker"() {
		const { app, way } = await startAsking(3000);
		const { link, sluice } = slowClient(app);
		const page = await open(app, {}, { transport: { sluice } });
		void page.chat.resumeStream();
		await until(() => page.chat.status !== "ready");
		// Three timeouts raise the limit to 4.8 s. The next look starts the count of 2.1 s, and the fifth takes longer than that.
		let looks = 0;
		link.wait = (signal) => {
			looks++;
			if (looks === 6) way.set("up");
			return sleep(looks === 4 ? 0 : looks === 5 ? 2500 : 60_000, undefined, { signal });
		};
		way.set("silent");
		await until(() => looks >= 6 || page.chat.error);
		assert.equal(page.chat.error, undefined);
	},
};

const badGateway = () => new Response("No.", { status: 502 });
const fail = () => Promise.reject(new Error("No."));

/** @type {AsyncLocalStorage<Set<{left: number, fire: () => void}>>} the timers of a simulated case */
const clock = new AsyncLocalStorage();

/** Advances the simulated clock, and lets the page react. */
async function pass(ms = 0) {
	for (const timer of [...clock.getStore() ?? []]) {
		timer.left -= ms;
		if (timer.left > 0) continue;
		clock.getStore()?.delete(timer);
		timer.fire();
	}
	for (let i = 0; i < 20; i++) await nextTask();
}

/** Sends "hi" from a page that needs no network. @param {object} transport its options @param {object} [options] for the watch @param {object[]} [saved] */
async function sendOffline(transport, options, saved = []) {
	const app = new App();
	app.saved = saved;
	const sluice = { sessions: async () => ({ sessions: [], cursor: "" }), follow: () => chunks(gate().opened) };
	/** @type {(string | undefined)[]} */
	const refused = [];
	const onRefusal = (/** @type {any} */ refusal) => refused.push(refusal?.text);
	const page = await open(app, { onRefusal, ...options }, { transport: { sluice, fetch: badGateway, ...transport }, chat: { generateId: () => "u" } });
	page.watch();
	await pass();
	await page.chat.sendMessage({ text: "hi" });
	await pass();
	return { app, page, refused };
}

/** Simulates only this case's timers. mock.timers would also take those of the tabs that other cases have left open. @param {() => Promise<void>} test */
const simulated = (test) => () => {
	const real = setTimeout;
	mock.method(globalThis, "setTimeout", (/** @type {() => void} */ fire, left = 0, /** @type {[]} */ ...rest) => {
		return clock.getStore()?.add({ left, fire }) ?? real(fire, left, ...rest);
	});
	return clock.run(new Set(), test).finally(() => mock.restoreAll());
};

export const alone = {
	"a 503 and a failure before the post are refusals, and an abort is none": simulated(async () => {
		for (const transport of [{ fetch: () => new Response("No.", { status: 503 }) }, { headers: fail }, { sluice: { sessions: fail, follow: fail } }]) {
			const { page, refused } = await sendOffline(transport);
			assert.deepEqual([refused, page.lines()], [["hi"], []]);
		}
		const abort = () => AbortSignal.abort().throwIfAborted();
		for (const transport of [{ headers: abort }, { fetch: abort }]) {
			const { page, refused } = await sendOffline(transport);
			await pass(10_000);
			assert.deepEqual([refused, page.chat.error], [[], undefined]);
		}
	}),

	"a prompt that a late transcript lacks comes back once": simulated(async () => {
		for (const fetch of [badGateway, fail]) {
			const { app, page, refused } = await sendOffline({ fetch });
			app.saved = [user("u", "before the edit"), user("other", "hi")];
			await pass(9999);
			assert.deepEqual([refused, page.lines(), page.chat.error?.message], [[], ["hi"], "No."]);
			await pass(1);
			assert.deepEqual([refused, page.lines()], [["hi"], ["before the edit", "hi"]]);
			await pass(10_000);
			assert.deepEqual([refused, page.chat.error], [["hi"], undefined]);
		}
	}),

	"a prompt that is saved late is not refused, and keeps its error only without a reply": simulated(async () => {
		for (const parts of [[], [{ type: "text", text: "Hello." }]]) {
			const { app, page, refused } = await sendOffline({});
			app.saved = [user("u", "hi"), { id: "r", role: "assistant", parts }];
			await pass(10_000);
			assert.deepEqual([refused, page.lines()[0], Boolean(page.chat.error)], [[], "hi", parts.length === 0]);
		}
	}),

	"neither the next prompt nor a slow, early transcript settles a prompt": simulated(async () => {
		const { app, page, refused } = await sendOffline({});
		await pass(5000);
		await page.chat.sendMessage(user("saved", "two"));
		await page.chat.sendMessage(user("lost", "three"));
		const loading = gate();
		page.delay = loading.opened;
		await pass(5000); // the load for the first prompt begins
		app.saved = [user("saved", "two")];
		await pass(10_000);
		loading.open();
		await pass();
		assert.deepEqual(refused, ["hi", "three"]);
	}),

	"a retry after a 502 posts the prompt, and not the one before it": simulated(async () => {
		/** @type {string[]} */
		const posted = [];
		function fetch(/** @type {unknown} */ _, /** @type {any} */ { body }) {
			posted.push(textOf(JSON.parse(body).messages.at(-1)));
			return badGateway();
		}
		const saved = [user("first", "before"), { id: "r", role: "assistant", parts: [{ type: "text", text: "Keep me." }] }];
		const { page, refused } = await sendOffline({ fetch }, {}, saved);
		await pass(9999);
		await page.chat.regenerate();
		assert.deepEqual([posted, page.lines()], [["hi", "hi"], ["before", "Keep me.", "hi"]]);
		await pass(1);
		assert.deepEqual([refused, page.lines()], [["hi"], ["before", "Keep me."]]);
	}),

	"without onRefusal, a prompt stays on the page for a retry": simulated(async () => {
		const { page } = await sendOffline({}, { onRefusal: undefined });
		await pass(10_000);
		assert.deepEqual([page.lines(), page.chat.error?.message], [["hi"], "No."]);
	}),

	"without a transcript, a prompt only keeps its error": simulated(async () => {
		let loads = 0;
		const { page, refused } = await sendOffline({}, { onChange: () => void loads++ });
		const before = loads;
		await page.chat.sendMessage({ text: "again" });
		await pass(10_000);
		assert.equal(loads, before);
		await page.chat.resumeStream();
		assert.deepEqual([refused, page.chat.error?.message, page.problems], [[], "No.", []]);
	}),
};
