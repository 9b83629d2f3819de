// An AG-UI agent that knows nothing of Sluice, and what the cases can see of any agent. The last prompt chooses the script.
import { once } from "node:events";
import http from "node:http";
import { json } from "node:stream/consumers";

/** @typedef {{inputs: any[], interrupts: any[], refunds: number, disconnects: number, isDown: boolean, gate: {opened: Promise<void>, open: () => void}}} Log */

/** A slow reply waits between these halves. */
export const halves = [["One ", "two ", "three "], ["four ", "five."]];

/** @type {Map<string, Log>} */
const logs = new Map();

function gate() {
	let open = () => {};
	/** @type {Promise<void>} */
	const opened = new Promise((resolve) => { open = resolve; });
	return { opened, open };
}

/** Returns what the agents have seen and done in a thread. @param {string} threadId */
export function logOf(threadId) {
	const log = logs.get(threadId) ?? { inputs: [], interrupts: [], refunds: 0, disconnects: 0, isDown: false, gate: gate() };
	logs.set(threadId, log);
	return log;
}

/** Lets the thread's slow reply go on. The next one waits again. @param {string} threadId */
export function proceed(threadId) {
	const log = logOf(threadId);
	log.gate.open();
	log.gate = gate();
}

/** @param {string} threadId */
export async function* slowWords(threadId) {
	const { opened } = logOf(threadId).gate;
	yield* halves[0];
	await opened;
	yield* halves[1];
}

/** Serves an agent, and returns its URL. @param {(input: any, send: (event: any) => void, closed: AbortSignal) => Promise<unknown>} run */
export async function serve(run) {
	const server = http.createServer(async (request, response) => {
		const input = /** @type {any} */ (await json(request));
		const log = logOf(input.threadId);
		if (log.isDown) return void response.writeHead(502, { connection: "close" }).end();
		log.inputs.push(input);
		const closed = new AbortController();
		response.on("close", () => {
			if (!response.writableEnded) log.disconnects++;
			closed.abort();
		});
		response.writeHead(200, { "content-type": "text/event-stream", connection: "close" });
		await run(input, (event) => {
			log.interrupts.push(...event.outcome?.interrupts ?? []);
			response.write(`data: ${JSON.stringify(event)}\n\n`);
		}, closed.signal);
		response.end();
	}).listen(0, "127.0.0.1");
	await once(server, "listening");
	return `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (server.address()).port}`;
}

/** @param {string} messageId @param {Iterable<string> | AsyncIterable<string>} words */
async function* say(messageId, words) {
	yield { type: "TEXT_MESSAGE_START", messageId, role: "assistant" };
	for await (const delta of words) yield { type: "TEXT_MESSAGE_CONTENT", messageId, delta };
	yield { type: "TEXT_MESSAGE_END", messageId };
}

/** @param {string} toolCallId @param {string} toolCallName @param {string} delta */
const call = (toolCallId, toolCallName, delta) => ({ type: "TOOL_CALL_CHUNK", toolCallId, toolCallName, delta, parentMessageId: `${toolCallId}-parent` });

/** @param {string} toolCallId @param {string} content */
const result = (toolCallId, content) => ({ type: "TOOL_CALL_RESULT", messageId: `${toolCallId}-done`, toolCallId, content });

function* everything() {
	yield { type: "STATE_SNAPSHOT", snapshot: { items: [] } };
	yield { type: "STEP_STARTED", stepName: "plan" };
	yield { type: "REASONING_START", messageId: "r" };
	for (const delta of halves.flat()) yield { type: "REASONING_MESSAGE_CHUNK", messageId: "r1", delta };
	yield { type: "REASONING_END", messageId: "r" };
	yield { type: "REASONING_ENCRYPTED_VALUE", subtype: "message", entityId: "r1", encryptedValue: "sealed" };
	yield { type: "STEP_FINISHED", stepName: "plan" };
	yield { type: "ACTIVITY_SNAPSHOT", messageId: "a", activityType: "plan", content: { done: 0 } };
	yield { type: "ACTIVITY_DELTA", messageId: "a", activityType: "plan", patch: [{ op: "replace", path: "/done", value: 1 }] };
	yield call("c", "search", '{"q":');
	yield { type: "TOOL_CALL_CHUNK", delta: '"😀"}', metadata: { tag: 1 } };
	yield result("c", "é".repeat(1 << 20));
	yield { type: "SUBAGENT_STARTED", subagentRunId: "s", name: "helper" };
	yield { type: "TEXT_MESSAGE_CHUNK", messageId: "m0", delta: "from a subagent", subagentRunId: "s" };
	yield { type: "SUBAGENT_FINISHED", subagentRunId: "s" };
	yield { type: "STATE_DELTA", delta: [{ op: "add", path: "/items/-", value: "one" }] };
	yield { type: "CUSTOM", name: "note", value: { n: 1 } };
	yield { type: "RAW", event: { any: true } };
	yield { type: "TEXT_MESSAGE_CHUNK", messageId: "m1", name: "Ann", delta: "Hello, " };
	yield { type: "TEXT_MESSAGE_CHUNK", delta: "world.", metadata: { source: "x" } };
}

/** Leaves a step, a subagent, a thought, a call and a text open while it waits. @param {any} input */
async function* slow({ threadId, runId: id }) {
	yield { type: "STATE_DELTA", delta: [{ op: "add", path: "/steps", value: [] }, { op: "add", path: "/steps/-", value: id }] };
	yield call(`${id}-first`, "lookUp", "{}");
	yield result(`${id}-first`, "found");
	yield { type: "STEP_STARTED", stepName: "work" };
	yield { type: "SUBAGENT_STARTED", subagentRunId: id, name: "helper" };
	yield { type: "REASONING_MESSAGE_START", messageId: `${id}-thought`, role: "reasoning" };
	yield { type: "REASONING_MESSAGE_CONTENT", messageId: `${id}-thought`, delta: "hmm" };
	yield { type: "TOOL_CALL_START", toolCallId: `${id}-open`, toolCallName: "wait", parentMessageId: `${id}-caller` };
	yield* say(id, slowWords(threadId));
	yield { type: "TOOL_CALL_END", toolCallId: `${id}-open` };
	yield result(`${id}-open`, "waited");
	yield { type: "REASONING_MESSAGE_END", messageId: `${id}-thought` };
	yield { type: "SUBAGENT_FINISHED", subagentRunId: id };
	yield { type: "STEP_FINISHED", stepName: "work" };
}

/** Repeats the prompts wherever LangGraph's adapter does. @param {any} input */
async function* snapshot({ runId, messages }) {
	yield { type: "RAW", event: { input: messages } };
	yield { type: "STATE_SNAPSHOT", snapshot: { messages }, rawEvent: { input: messages } };
	yield* say(runId, ["Noted."]);
	yield { type: "MESSAGES_SNAPSHOT", messages: [...messages, { id: runId, role: "assistant", content: "Noted." }] };
}

/** Yields a run's events, and returns its outcome. @param {any} input @returns {AsyncGenerator<object, object | void>} */
async function* reply(input) {
	const { threadId, runId, messages, resume = [] } = input;
	const answer = resume.find((/** @type {any} */ { status }) => status === "resolved");
	if (answer) {
		const { approved, isSilent, isStuck, result: content } = answer.payload;
		const isNested = answer.interruptId === "nested";
		if (approved) logOf(threadId).refunds++;
		if (isStuck) await logOf(threadId).gate.opened;
		if (isNested) yield { type: "SUBAGENT_STARTED", subagentRunId: "clerk", name: "helper" };
		if (content) yield { type: "MESSAGES_SNAPSHOT", messages: [...messages, { id: `${runId}-done`, role: "tool", toolCallId: answer.interruptId, content }] };
		if (!isSilent) yield { ...result(answer.interruptId, approved ? "paid" : "denied"), messageId: `${runId}-done` };
		if (isNested) yield { type: "SUBAGENT_FINISHED", subagentRunId: "clerk" };
		return yield* say(runId, [approved ? "Refunded." : "Not refunded."]);
	}
	const last = messages.at(-1);
	const [command, euros, chosenID] = last.role === "tool" ? [] : last.content.split(" ");
	if (command === "everything") return yield* everything();
	if (command === "slow") return yield* slow(input);
	if (command === "snapshot") return yield* snapshot(input);
	if (command === "zone") return yield call(`${runId}-zone`, "timeZone", "{}");
	if (command === "ask") {
		yield call("c", "refund", '{"euros":5,"to":"bob"}');
		return { type: "interrupt", interrupts: JSON.parse(euros) };
	}
	if (command !== "refund") return yield* say(runId, [`re: ${last.content}`]);
	const id = chosenID ?? `${runId}-refund`;
	yield { ...call(id, "refund", `{"euros":${euros}}`), parentMessageId: `${runId}-caller` };
	if (chosenID) {
		yield { type: "SUBAGENT_STARTED", subagentRunId: "clerk", name: "helper" };
		yield { type: "SUBAGENT_FINISHED", subagentRunId: "clerk", outcome: { type: "suspended", interruptIds: [id] } };
	}
	return { type: "interrupt", interrupts: [{ id, reason: "tool_call", toolCallId: id, message: `Refund ${euros} euros?`, metadata: { euros: Number(euros) } }] };
}

export const scripted = await serve(async (input, send) => {
	const { threadId, runId } = input;
	send({ type: "RUN_STARTED", threadId, runId, input });
	const events = reply(input);
	let next = await events.next();
	for (; !next.done; next = await events.next()) send(next.value);
	send({ type: "RUN_FINISHED", threadId, runId, outcome: next.value, usage: [{ model: "mock-1", inputTokens: 100, outputTokens: 7 }] });
});
