// Hosts that freeze or end a worker, and what such a worker leaves behind.
import assert from "node:assert/strict";
import { mock } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { App, chunks, gate, line, say, textOf, until } from "./package_rig.mjs";

/** Posts as a host does that waits for work. @param {App} app @param {unknown} [body] */
async function postAndHold(app, body = "go") {
	const held = { status: 0, isSettled: false, promise: Promise.resolve() };
	const waitUntil = (/** @type {Promise<void>} */ promise) => {
		held.promise = promise.then(() => { held.isSettled = true; });
	};
	const response = await app.chats.start({ session: app.session, attributes: { chatuser: "alice" }, body, waitUntil }, app.generate);
	held.status = response.status;
	return held;
}

/** Starts a reply that ends while the relay hears nothing. @param {object} [options] */
async function endUnheard(options) {
	const way = await line();
	const app = new App({ url: way.url, ...options });
	const { opened, open } = gate();
	app.generate = () => chunks(opened, ...say("Done."));
	const held = await postAndHold(app);
	way.set("silent");
	open();
	await until(() => textOf(app.saved[1]) === "Done.");
	return { app, way, held };
}

export const together = {
	async "the host waits until the relay has the run's end"() {
		const { app, way, held } = await endUnheard();
		await sleep(200);
		assert.equal(held.isSettled, false);
		way.set("up");
		await held.promise;
		way.set("silent");
		assert.equal((await app.row()).last_run?.outcome, "finished");
		app.chats = app.worker();
		assert.equal(await app.finish("again"), 200);
	},

	async "the host does not wait for a relay that stays away"() {
		const { app, way, held } = await endUnheard({ timeout: 3000 });
		way.set("cut");
		await held.promise;
		assert.ok(app.problems.some(({ message }) => /not confirmed/.test(message)));
	},

	async "the host does not wait for a post that is refused"() {
		const held = await postAndHold(new App(), { messages: [{ role: "assistant", parts: [] }] });
		assert.equal(held.status, 409);
		await held.promise;
	},

	async "nothing begins if the host refuses to wait"() {
		const app = new App();
		const waitUntil = () => assert.fail("outside a request");
		await assert.rejects(app.chats.start({ session: app.session, body: "go", waitUntil }, app.generate), /outside a request/);
		assert.deepEqual(app.saved, []);
		assert.equal(await app.finish("go"), 200);
	},
};

export const alone = {
	async "the host does not wait for a database that hangs"() {
		let saves = 0;
		const app = new App({ update: (/** @type {string} */ _, /** @type {Function} */ change) => saves++ === 0 ? change([]) : new Promise(() => {}) });
		const { opened, open } = gate();
		app.generate = () => chunks(opened);
		const held = await postAndHold(app);
		mock.timers.enable({ apis: ["setTimeout"] });
		try {
			open();
			while (saves < 2) await new Promise(setImmediate);
			await new Promise(setImmediate);
			assert.equal(held.isSettled, false);
			mock.timers.tick(60_000);
		} finally {
			mock.timers.reset();
		}
		await held.promise;
	},
};
