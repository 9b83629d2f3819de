// Stand-ins for what your product already has: a login, a database and an agent. Replace all three.
import { DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";
import { AbstractAgent, EventType } from "@ag-ui/client";
import { from } from "rxjs";

/** @import { BaseEvent, RunAgentInput } from "@ag-ui/client" */

/** Returns who is signed in: alice or bob, with the password "demo". @param {Headers} headers */
function find(headers) {
	return ["alice", "bob"].find((user) => headers.get("authorization") === `Basic ${btoa(`${user}:demo`)}`);
}

/** Returns the user of a request that `guard` has admitted. It must throw if nobody is signed in. @param {Headers} headers */
export function userOf(headers) {
	const user = find(headers);
	if (!user) throw new Error("nobody is signed in");
	return user;
}

/** Returns the response that refuses a request, or nothing to admit it. @param {Request} request */
export function guard({ headers }) {
	return find(headers) ? undefined : new Response("Sign in.", { status: 401, headers: { "www-authenticate": 'Basic realm="chat"' } });
}

const db = new DatabaseSync("threads.db", { timeout: 5000 });
db.exec("CREATE TABLE IF NOT EXISTS threads (id TEXT PRIMARY KEY, json TEXT)");

/** @param {string} id */
export function load(id) {
	const row = db.prepare("SELECT json FROM threads WHERE id = ?").get(id);
	return row && JSON.parse(String(row.json));
}

/** @param {string} id @param {(thread: ReturnType<typeof load>) => object} change */
export function update(id, change) {
	db.exec("BEGIN IMMEDIATE");
	try {
		db.prepare("INSERT OR REPLACE INTO threads VALUES (?, ?)").run(id, JSON.stringify(change(load(id))));
		db.exec("COMMIT");
	} finally {
		if (db.isTransaction) db.exec("ROLLBACK");
	}
}

/**
 * Returns a new AG-UI agent, such as `new HttpAgent({ url })`. It needs to know nothing of Sluice.
 * @param {string} user @returns {any} CopilotKit's types accept only its own, older copy of the class.
 */
export function agentFor(user) {
	return new class extends AbstractAgent {
		/** @param {RunAgentInput} input */
		run(input) {
			return from(reply(user, input));
		}
	}();
}

/**
 * Asks for an approval if you say "refund 5". Otherwise it slowly repeats your words.
 * @param {string} user @param {RunAgentInput} input @returns {AsyncGenerator<BaseEvent>}
 */
async function* reply(user, { threadId, runId, messages, resume }) {
	yield { type: EventType.RUN_STARTED, threadId, runId };
	const answer = resume?.find(({ status }) => status === "resolved");
	let text = String(messages.findLast(({ role }) => role === "user")?.content);
	if (answer) {
		const toolCallId = answer.interruptId;
		const calls = messages.flatMap((message) => message.role === "assistant" && message.toolCalls || []);
		const { euros } = JSON.parse(calls.find(({ id }) => id === toolCallId)?.function.arguments ?? "");
		text = answer.payload?.approved === true ? pay(user, euros) : "The refund was denied.";
		yield { type: EventType.TOOL_CALL_RESULT, messageId: crypto.randomUUID(), toolCallId, content: text };
	} else if (/^refund \d+$/.test(text)) {
		const id = crypto.randomUUID();
		const euros = Number(text.split(" ")[1]);
		const interrupt = { id, reason: "tool_call", toolCallId: id, message: `Refund ${euros} euros?`, metadata: { euros } };
		yield { type: EventType.TOOL_CALL_CHUNK, toolCallId: id, toolCallName: "refund", delta: JSON.stringify({ euros }) };
		yield { type: EventType.RUN_FINISHED, threadId, runId, outcome: { type: "interrupt", interrupts: [interrupt] } };
		return;
	}
	const messageId = crypto.randomUUID();
	const words = text.split(/(?= )/);
	for (const delta of words) {
		await sleep(50);
		yield { type: EventType.TEXT_MESSAGE_CHUNK, messageId, delta };
	}
	yield { type: EventType.RUN_FINISHED, threadId, runId, usage: [{ model: "mock", inputTokens: words.length, outputTokens: words.length }] };
}

/** @param {string} user @param {number} euros */
function pay(user, euros) {
	console.log(`paid ${euros} euros to ${user}`);
	return `Refunded ${euros} euros.`;
}
