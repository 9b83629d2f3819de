// Lets the suite drive the JavaScript client, in Node or Bun. Each line of standard
// input is a request, which runs concurrently and gets one line in reply.

import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { connect, Replies, SluiceError } from "../../../../engine/client/js/client.mjs";

/** @import {Client, Command, Item, Run, Session, Update, Writer} from "../../../../engine/client/js/client.mjs" */

/** @type {Client} */
let client;
/** @type {AsyncGenerator<Item | Update, void, void>} */
let items;
let following = new AbortController();
/** @type {Map<number, AbortController>} by the request's number */
const questions = new Map();
/** @type {Map<string, Session>} by the name that a request has given as "as" */
const handles = new Map();
/** @type {Record<string, Writer>} by ID */
const writers = {};
let problems = 0;
let isClosed = false;

/** @param {object} line */
const print = (line) => process.stdout.write(`${JSON.stringify(line)}\n`);

/** @param {any} error */
function describe(error) {
	const foreignKind = error.name === "AbortError" ? "cancelled" : "other";
	return { kind: error instanceof SluiceError ? error.kind : foreignKind, reason: error.reason ?? "", message: error.message, done: error.done };
}

/** @param {Command} command */
async function handle({ event, by, session }) {
	print({ handled: { event, by, session: session.name } });
	if (event.data?.sleep) await sleep(event.data.sleep);
	if (event.data?.fail) throw new Error(event.data.fail);
	if (event.data?.emit) session.emit(event.data.emit);
}

/** @param {Error} error */
const report = (error) => print({ problem: describe(error) });

/** Fails the first time, and never returns afterwards. @param {Error} error */
async function reportLater(error) {
	await sleep(0);
	report(error);
	problems++;
	if (problems === 1) throw new Error("the callback broke");
	await new Promise(() => {});
}

/** @param {any} request @param {any} [attributes] */
const sessionOf = ({ handle, session, shared, epoch, source }, attributes) => handles.get(handle) ?? client.session(session, { shared, epoch, source, attributes });

/** @param {string[]} pieces @param {string} [fail] */
async function* sourceOf(pieces, fail) {
	yield* pieces;
	if (fail) throw new Error(fail);
}

/** @param {Session | Run} target @param {any} request */
function emit(target, { type, data, attributes, count, first = 0 }) {
	if (count === undefined) return target.emit(type, data, attributes);
	let id;
	for (let done = 0; done < count; done++) {
		try {
			id = target.emit(type, { ...data, i: first + done }, attributes);
		} catch (error) {
			throw Object.assign(/** @type {Error} */ (error), { done });
		}
	}
	return id;
}

/** @param {Session | Run} target @param {any} request */
function ask(target, { n, prompt, options, text, fields, labels, from, addressed, digest_optional: digestOptional, capture, timeout, run, step, cause, key, wait, repeatable }) {
	const withdrawal = new AbortController();
	questions.set(n, withdrawal);
	const given = { ...(from !== undefined && { from }), ...(key !== undefined && { key }), signal: withdrawal.signal };
	return target.ask(prompt, { options, text, fields, labels, addressed, digestOptional, capture, timeout, run, step, cause, wait, repeatable, ...given }).finally(() => questions.delete(n));
}

/** What a run's work can do. @type {Record<string, (run: Run, step: any) => unknown>} */
const steps = {
	emit,
	ask,
	usage: (run, { usage: { input_tokens: inputTokens, output_tokens: outputTokens, ...others } }) => run.usage({ inputTokens, outputTokens, ...others }),
	reply(run, { pieces }) {
		const writer = run.reply();
		for (const piece of pieces ?? []) writer.write(piece);
		return writer.id;
	},
	async wait({ signal }) {
		if (!signal.aborted) await once(signal, "abort");
	},
	fail(_, { fail }) {
		throw new Error(fail);
	},
};

/** @param {Run} run @param {any[]} given */
async function work(run, given) {
	const results = [];
	for (const step of given) {
		try {
			results.push((await steps[step.op](run, step)) ?? null);
		} catch (error) {
			if (!step.swallow) throw error;
			results.push({ error: describe(error) });
		}
	}
	return { id: run.id, steps: results };
}

/** @param {Session} session @param {number} events */
function shortRun(session, events) {
	return session.run("p", (run) => {
		for (let i = 0; i < events; i++) run.emit("tool.completed", { i });
		run.usage({ model: "m", inputTokens: 10, outputTokens: 2, cost: 0.5, currency: "USD" });
	});
}

/** Emits the events of shortRun. @param {Session} session @param {number} events */
function shortRunByHand(session, events) {
	const run = crypto.randomUUID();
	session.emit("run.started", { trigger: "user", prompt: "p" }, { run });
	for (let i = 0; i < events; i++) session.emit("tool.completed", { i }, { run });
	const usage = { "gen_ai.request.model": "m", "gen_ai.usage.input_tokens": 10, "gen_ai.usage.output_tokens": 2, cost: { total: 0.5, currency: "USD" } };
	session.emit("x.sluice.usage.reported", usage, { run, capture: "metadata" });
	session.emit("run.finished", {}, { run });
}

/** @type {Record<string, (request: any) => unknown>} */
const operations = {
	connect({ url, token, token_from, agent, max_pending, timeout, heartbeat, async_problems, commands = [] }) {
		client = connect({
			url, agent, timeout, heartbeat, maxPending: max_pending,
			token: token_from ? () => readFileSync(token_from, "utf8").trim() : token,
			commands: Object.fromEntries(commands.map((/** @type {string} */ type) => [type, handle])),
			onProblem: async_problems ? reportLater : report,
		});
	},
	session(request) {
		const session = sessionOf(request, request.attributes);
		if (request.as) handles.set(request.as, session);
	},
	release: (request) => sessionOf(request).release(),
	emit: (request) => emit(sessionOf(request), request),
	run: (request) => sessionOf(request).run(request.prompt ?? "", (run) => work(run, request.steps ?? [])),
	async runs({ count, events, by_hand: isByHand, ...request }) {
		const session = sessionOf(request);
		const perform = isByHand ? shortRunByHand : shortRun;
		for (let done = 0; done < count; done++) await perform(session, events);
	},
	reply({ id, join, attributes, ...request }) {
		const writer = sessionOf(request).reply({ id, join, attributes });
		writers[writer.id] = writer;
		return writer.id;
	},
	write({ id, pieces }) {
		for (const piece of pieces ?? []) writers[id].write(piece);
	},
	end: ({ id, aborted }) => (aborted ? writers[id].abort() : writers[id].end()),
	pipe: ({ id, pieces, fail }) => writers[id].pipe(sourceOf(pieces ?? [], fail)),
	replies({ items: given }) {
		const replies = new Replies();
		return given.flatMap((/** @type {Item} */ item) => replies.add(item));
	},
	approvals: ({ select: { asked_since: askedSince, asked_before: askedBefore, ...others } }) => client.approvals({ ...others, ...(askedSince && { askedSince }), ...(askedBefore && { askedBefore }) }),
	sessions: ({ filter, since }) => client.sessions({ filter, since }),
	send: ({ event }) => client.send(event),
	flush: () => client.flush(),
	close() {
		isClosed = true;
		return client.close();
	},
	ask: (request) => ask(sessionOf(request), request),
	withdraw: ({ key, ...request }) => sessionOf(request).withdraw(key),
	abort: ({ target }) => questions.get(target)?.abort(),
	command: ({ session, type, data, question, id, attributes, timeout }) => client.command(session, type, data, { question, id, attributes, timeout }),
	follow({ filter, cursor, last, fleet, delay, transport, compress, show_fleet: showFleet }) {
		following.abort();
		following = new AbortController();
		items = /** @type {any} */ (client.follow({ filter, cursor, last, delay, transport, compress, showFleet, ...(fleet && { fleet }), signal: following.signal }));
	},
	watch({ filter, transport }) {
		following.abort();
		following = new AbortController();
		items = client.watch({ filter, transport, signal: following.signal });
	},
	memory() {
		const { Bun, gc } = /** @type {any} */ (globalThis);
		if (Bun) return Bun.gc(true);
		gc();
		return process.memoryUsage().heapUsed;
	},
	async next({ count = 1 }) {
		const taken = [];
		while (taken.length < count) {
			const { value, done } = await items.next();
			if (done) break;
			taken.push("rows" in value ? { ...value, rows: [...value.rows.values()] } : value);
		}
		return taken;
	},
};

/** @param {string} line */
async function serve(line) {
	const request = JSON.parse(line);
	try {
		print({ n: request.n, result: (await operations[request.op](request)) ?? null });
	} catch (error) {
		print({ n: request.n, error: describe(error) });
	}
}

// After close, the process must end by itself.
createInterface({ input: process.stdin }).on("line", serve).on("close", () => isClosed || process.exit(0));
