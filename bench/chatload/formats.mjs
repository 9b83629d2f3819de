// Writes and reads replies in one format of the JavaScript client, with that format's own library.
// For each line "REPLIES TOKENS RATE" on its input, it streams that many at once, checks their text, and prints "done".
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

const { BENCH_FORMAT = "", BENCH_TREE, SLUICE_URL: url, AEP_TOKEN: token } = process.env;
const client = `${BENCH_TREE}/engine/client/js`;
const prompt = "Where is my order?";

/** @typedef {(id: string, words: AsyncIterable<string>) => Promise<string>} Reply returns the text that its reader got */

/** A stand-in for the application's database. @type {Map<string, string>} */
const saved = new Map();
const load = (/** @type {string} */ id) => JSON.parse(saved.get(id) ?? "null");

/** @param {unknown} empty what a new chat has */
const optionsOf = (empty) => ({
	url, token, agent: "chat",
	update: (/** @type {string} */ id, /** @type {Function} */ change) => void saved.set(id, JSON.stringify(change(load(id) ?? empty))),
});

/** @returns {Promise<Reply>} */
async function aiSDK() {
	const { convertToModelMessages, streamText, toUIMessageStream } = await import("ai");
	const { MockLanguageModelV4 } = await import("ai/test");
	const { connect } = await import(`${client}/client.mjs`);
	const { SluiceTransport } = await import(`${client}/ai-sdk.mjs`);
	const { Chats } = await import(`${client}/ai-sdk-server.mjs`);
	const chats = new Chats(optionsOf([]));
	const sluice = connect({ url, token });

	/** @param {AsyncIterable<string>} words */
	async function* parts(words) {
		yield { type: "text-start", id: "t" };
		for await (const delta of words) yield { type: "text-delta", id: "t", delta };
		yield { type: "text-end", id: "t" };
		yield { type: "finish", finishReason: { unified: "stop" }, usage: { inputTokens: { total: 5 }, outputTokens: {} } };
	}

	return async (session, words) => {
		const model = new MockLanguageModelV4({ doStream: async () => ({ stream: /** @type {any} */ (ReadableStream).from(parts(words)) }) });
		/** @param {import("@sluice-relay/client/ai-sdk/server").Turn} turn */
		async function generate({ messages, signal, reportUsage }) {
			const { stream } = streamText({ model, prompt: await convertToModelMessages(messages), abortSignal: signal, onStepEnd: reportUsage });
			return toUIMessageStream({ stream });
		}
		const fetch = (/** @type {unknown} */ _, /** @type {any} */ { body }) => chats.start({ session, attributes: { chatuser: "alice" }, body: JSON.parse(body) }, generate);
		const messages = [{ id: "u", role: "user", parts: [{ type: "text", text: prompt }] }];
		const chunks = await new SluiceTransport({ sluice, session, fetch }).sendMessages({ chatId: session, trigger: "submit-message", messages });
		let text = "";
		for await (const { type, delta } of chunks) if (type === "text-delta") text += delta;
		return text;
	};
}

/** @returns {Promise<Reply>} */
async function agUI() {
	const { AbstractAgent } = await import("@ag-ui/client");
	const { from } = await import("rxjs");
	const { Threads } = await import(`${client}/ag-ui.mjs`);
	const threads = new Threads({ ...optionsOf(undefined), load });

	/** @param {{threadId: string, runId: string}} input @param {AsyncIterable<string>} words @returns {AsyncGenerator<any>} */
	async function* events({ threadId, runId }, words) {
		yield { type: "RUN_STARTED", threadId, runId };
		yield { type: "TEXT_MESSAGE_START", messageId: "t", role: "assistant" };
		for await (const delta of words) yield { type: "TEXT_MESSAGE_CONTENT", messageId: "t", delta };
		yield { type: "TEXT_MESSAGE_END", messageId: "t" };
		yield { type: "RUN_FINISHED", threadId, runId, usage: [{ model: "mock-1", inputTokens: 5 }] };
	}

	class Agent extends AbstractAgent {
		/** @param {AsyncIterable<string>} words */
		constructor(words) {
			super();
			this.words = words;
		}

		/** @param {{threadId: string, runId: string}} input */
		run(input) {
			return from(events(input, this.words));
		}
	}

	return async (threadId, words) => {
		const input = { threadId, runId: "r", messages: [{ id: "u", role: "user", content: prompt }], state: {}, tools: [], context: [] };
		let text = "";
		for await (const { type, delta } of threads.run({ owner: "alice", input, agent: new Agent(words) })) {
			if (type === "TEXT_MESSAGE_CONTENT") text += delta;
		}
		return text;
	};
}

/** @param {string[]} words @param {number} rate in a second */
async function* paced(words, rate) {
	const start = performance.now();
	for (const [i, word] of words.entries()) yield await sleep(Math.max(0, start + i * 1000 / rate - performance.now()), word);
}

const reply = await (BENCH_FORMAT === "ag-ui" ? agUI() : aiSDK());
for await (const line of createInterface({ input: process.stdin })) {
	const [replies, tokens, rate] = line.split(" ").map(Number);
	const words = Array.from({ length: tokens }, (_, i) => ` w${i % 100}`);
	await Promise.all(Array.from({ length: replies }, async (_, i) => {
		await sleep(i * 1000 / replies); // so that their tokens do not fall due together
		assert.equal(await reply(crypto.randomUUID(), paced(words, rate)), words.join(""));
	}));
	console.log("done");
}
