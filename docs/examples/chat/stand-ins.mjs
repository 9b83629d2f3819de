// Stand-ins for what your product already has: a login, a database, payments and a model. Replace all four.
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { simulateReadableStream } from "ai";
import { MockLanguageModelV4 } from "ai/test";
import { basicAuth } from "hono/basic-auth";
import { bodyLimit } from "hono/body-limit";
import { every } from "hono/combine";
import { csrf } from "hono/csrf";

/**
 * Admits alice and bob with the password "demo". It refuses large posts, and those from other sites.
 * @type {import("hono").MiddlewareHandler<{Variables: {user: string}}>}
 */
export const signIn = every(csrf(), bodyLimit({ maxSize: 64 * 1024 }), basicAuth({
	verifyUser: (user, password) => ["alice", "bob"].includes(user) && password === "demo",
	onAuthSuccess: (c, user) => c.set("user", user),
}));

/** @param {string} session */
const fileOf = (session) => `transcripts/${encodeURIComponent(session)}.json`;

/** @param {string} session @returns {import("ai").UIMessage[]} */
export function load(session) {
	const file = fileOf(session);
	return existsSync(file) ? JSON.parse(readFileSync(file, "utf8")) : [];
}

/** @param {string} session @param {import("ai").UIMessage[]} messages */
export function save(session, messages) {
	const draft = `transcripts/${process.pid}.tmp`; // another server must not read half a file
	mkdirSync("transcripts", { recursive: true });
	writeFileSync(draft, JSON.stringify(messages));
	renameSync(draft, fileOf(session));
}

/** @param {string} user @param {number} euros */
export function pay(user, euros) {
	console.log(`paid ${euros} euros to ${user}`);
	return `Refunded ${euros} euros.`;
}

/** Calls the tool if you say "refund". Otherwise it slowly repeats your words, or the tool's result. */
export const model = new MockLanguageModelV4({
	async doStream({ prompt, abortSignal }) {
		const last = /** @type {{text?: string, output?: {value: string}}} */ (prompt.at(-1)?.content.at(-1));
		const text = last.text ?? last.output?.value ?? "";
		const chunks = text === "refund" ? callRefund() : say(text);
		const stream = simulateReadableStream({ chunks, chunkDelayInMs: 50 });
		return { stream: stream.pipeThrough(new TransformStream(), { signal: abortSignal }) };
	},
});

function callRefund() {
	return [{ type: "tool-call", toolCallId: crypto.randomUUID(), toolName: "refund", input: '{"euros":5}' }, finish("tool-calls")];
}

/** @param {string} text @returns {object[]} */
function say(text) {
	const words = text.split(/(?= )/).map((delta) => ({ type: "text-delta", id: "text", delta }));
	return [{ type: "text-start", id: "text" }, ...words, { type: "text-end", id: "text" }, finish("stop")];
}

/** @param {string} reason */
function finish(reason) {
	return { type: "finish", finishReason: { unified: reason }, usage: { inputTokens: {}, outputTokens: {} } };
}
