// An application in one process: workers with a shared database, and tabs with the SDK's own Chat.
import { once } from "node:events";
import net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@sluice-relay/client";
import { SluiceTransport } from "@sluice-relay/client/ai-sdk";
import { Chats } from "@sluice-relay/client/ai-sdk/server";
import { AbstractChat, convertToModelMessages, isStepCount, lastAssistantMessageIsCompleteWithToolCalls, streamText, toUIMessageStream } from "ai";
import { MockLanguageModelV4 } from "ai/test";

/** @import { Event } from "@sluice-relay/client" */
/** @import { Generate, Turn } from "@sluice-relay/client/ai-sdk/server" */

const { relay } = JSON.parse(process.argv[2]);
const [host, port] = relay.split(":");
const quiet = () => {};

/** @param {() => unknown} condition */
export async function until(condition) {
	for (const start = performance.now(); !await condition(); await sleep(10)) {
		if (performance.now() - start > 40_000) throw new Error(`never true: ${condition}`);
	}
}

/** A way to the relay that can be cut, or can go silent as a vanished machine does. */
export async function line() {
	/** @type {Set<net.Socket>} */
	const sockets = new Set();
	let state = "up";
	const server = net.createServer((near) => {
		if (state !== "up") return void near.destroy();
		const far = net.connect(Number(port), host);
		for (const [from, to] of [[near, far], [far, near]]) {
			sockets.add(from);
			from.on("data", (data) => to.write(data)).on("error", quiet).on("close", () => {
				sockets.delete(from);
				if (state !== "silent") to.destroy();
			});
		}
		near.on("data", (data) => { // the connection may have carried other requests first
			if (!/upgrade: websocket/i.test(String(data))) return;
			self.webSockets++;
			near.on("close", () => self.webSockets--);
		});
	}).listen(0, host);
	await once(server, "listening");
	const self = {
		url: `http://${host}:${/** @type {net.AddressInfo} */ (server.address()).port}`,
		webSockets: 0,
		/** @param {"up" | "cut" | "silent"} next */
		set(next) {
			state = next;
			for (const socket of sockets) {
				if (next === "cut") socket.destroy();
				else if (next === "silent") socket.pause();
				else socket.resume();
			}
		},
	};
	return self;
}

/** @extends {AbstractChat<any>} */
export class Chat extends AbstractChat {
	/** @param {import("ai").ChatInit<any>} options */
	constructor(options) {
		/** @type {import("ai").ChatState<any>} */
		const state = {
			status: "ready",
			error: undefined,
			messages: [],
			pushMessage: (message) => { state.messages = [...state.messages, structuredClone(message)]; },
			popMessage: () => { state.messages = state.messages.slice(0, -1); },
			replaceMessage: (index, message) => { state.messages = state.messages.with(index, structuredClone(message)); },
			snapshot: (value) => structuredClone(value),
		};
		super({ ...options, state });
	}
}

/** One chat of Alice's. */
export class App {
	session = `alice:${crypto.randomUUID()}`;
	/** @type {any[]} */
	saved = [];
	/** @type {any[]} What the workers have reported. */
	problems = [];
	/** @type {Generate} */
	generate = (turn) => chunks(...say(`re: ${textOf(turn.messages.at(-1))}`));
	isSiteDown = false;
	sluice = connect({ url: `http://${relay}`, token: "token-of-alice", onProblem: quiet });

	/** @param {object} [options] for the first worker @param {number} [interruptAfter] */
	constructor(options, interruptAfter) {
		this.interruptAfter = interruptAfter;
		/** The worker that gets the posts. */
		this.chats = this.worker(options);
	}

	/** @param {object} [options] */
	worker(options) {
		return new Chats({
			url: `http://${relay}`, token: "token-of-the-server", agent: "chat", interruptAfter: this.interruptAfter,
			onProblem: (error) => this.problems.push(error),
			update: async (_, change) => { this.saved = plain(change(plain(this.saved))); },
			...options,
		});
	}

	/** @param {unknown} body */
	post(body, chats = this.chats) {
		return chats.start({ session: this.session, attributes: { chatuser: "alice" }, body }, (turn) => this.generate(turn));
	}

	/** Posts, waits for the end of any run, and returns the status. @param {unknown} body */
	async finish(body) {
		const response = await this.post(body);
		if (response.ok) await this.events((await response.json()).run);
		return response.status;
	}

	async row() {
		return (await this.sluice.sessions({ filter: { session: this.session } })).sessions[0];
	}

	/** Returns the session's events up to the end of a run, by default the first. @param {string} [run] */
	async events(run) {
		/** @type {Event[]} */
		const events = [];
		for await (const { event } of this.sluice.follow({ filter: { session: this.session }, cursor: "start", delay: 0 })) {
			if (event) events.push(event);
			if (event && /^run\.(finished|failed|cancelled)$/.test(event.type) && event.run === (run ?? event.run)) break;
		}
		return events;
	}

	/** @param {{transport?: object, chat?: object, client?: object, watch?: boolean}} [options] */
	async tab({ watch = true, ...options } = {}) {
		const sluice = connect({ url: `http://${relay}`, token: "token-of-alice", onProblem: quiet, ...options.client });
		const fetch = (/** @type {unknown} */ _, /** @type {any} */ { body }) => this.post(JSON.parse(body));
		const transport = new SluiceTransport({ sluice, session: this.session, interruptAfter: this.interruptAfter, fetch, ...options.transport });
		const chat = new Chat({ transport, sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithToolCalls, ...options.chat });
		const watching = new AbortController();
		const tab = { sluice, chat, transport, watching, questions: /** @type {Event[]} */ ([]), loads: 0, watched: Promise.resolve(), lines: () => chat.messages.map(textOf) };
		if (!watch) return tab;
		tab.watched = transport.watch({
			signal: watching.signal,
			onProblem: quiet,
			onQuestions: (questions) => { tab.questions = questions; },
			onChange: () => {
				if (this.isSiteDown) throw new Error("the site is down");
				chat.messages = plain(this.saved);
				tab.loads++;
				void chat.resumeStream();
			},
		});
		await until(() => tab.loads >= (options.client ? 1 : 2) || this.isSiteDown);
		return tab;
	}
}

/** @template T @param {T} value @returns {T} */
export const plain = (value) => JSON.parse(JSON.stringify(value));

/** Returns messages without the mark that only a worker saves (R5115). @param {any[]} messages @returns {any[]} */
export const unmarked = (messages) => plain(messages.map((message) => ({ ...message, sluiceAllowed: undefined })));

/** @param {any} message @returns {string} */
export const textOf = (message) => message.parts.map((/** @type {any} */ part) => part.type === "text" ? part.text : "").join("");

/** @param {any} message @returns {any[]} */
export const callsOf = (message) => message?.parts.filter((/** @type {any} */ part) => part.toolCallId) ?? [];

/** @param {string} id @param {string} text */
export const user = (id, text) => ({ id, role: "user", parts: [{ type: "text", text }] });

/** Chunks for a page, and for a model alike. @param {string} delta */
export const say = (delta, id = "t") => [{ type: "text-start", id }, { type: "text-delta", id, delta }, { type: "text-end", id }];

/** Returns a stream of chunks. It waits for a promise among them, and throws an error. @param {any[]} items @returns {ReadableStream<any>} */
export function chunks(...items) {
	return new ReadableStream({
		async pull(controller) {
			while (items[0] instanceof Promise) await items.shift();
			if (items[0] instanceof Error) throw items[0];
			if (items.length > 0) controller.enqueue(items.shift());
			else controller.close();
		},
	}, { highWaterMark: 0 });
}

export function gate() {
	let open = quiet;
	/** @type {Promise<void>} */
	const opened = new Promise((resolve) => { open = resolve; });
	return { opened, open };
}

/** @param {string} toolName */
export const call = (toolName, toolCallId = toolName) => ({ type: "tool-call", toolCallId, toolName, input: "{}" });

/** Runs the real streamText with a model that gives the steps in turn. @param {Turn} turn @param {any[][]} steps @param {any} [tools] @param {object} [options] */
export async function streamSteps(turn, steps, tools, options) {
	const model = new MockLanguageModelV4({
		modelId: "mock-1",
		async doStream({ abortSignal }) {
			const step = steps.shift() ?? [];
			const unified = step.some(({ type }) => type === "tool-call") ? "tool-calls" : "stop";
			const finish = { type: "finish", finishReason: { unified }, usage: { inputTokens: { total: 100 }, outputTokens: { total: 7 } } };
			const all = step.at(-1)?.type === "finish" ? step : [...step, finish];
			return { stream: chunks(...all).pipeThrough(new TransformStream(), { signal: abortSignal }) };
		},
	});
	const prompt = await convertToModelMessages(turn.messages);
	const { stream } = streamText({ model, prompt, tools, stopWhen: isStepCount(5), abortSignal: turn.signal, onStepEnd: turn.reportUsage, onError: quiet });
	return toUIMessageStream({ stream, onError: () => "Sorry.", ...options });
}
