// What a page must not lose: a prompt, its error, or a call of its tools. And what it makes of a silent worker.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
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

	async "a closing worker refuses a prompt, and a proxy's timeout does not"() {
		for (const [status, lines, texts] of /** @type {const} */ ([[503, [], ["hi"]], [504, ["hi"], []]])) {
			/** @type {string[]} */
			const refused = [];
			const onRefusal = (/** @type {any} */ { text }) => refused.push(text);
			const page = await open(new App(), { onRefusal }, { transport: { fetch: () => new Response("No.", { status }) } });
			page.watch();
			await until(() => page.loads === 2);
			await page.chat.sendMessage({ text: "hi" });
			await until(() => page.lines().join() === lines.join());
			assert.deepEqual(refused, texts);
		}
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
