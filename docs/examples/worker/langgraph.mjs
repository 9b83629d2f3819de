// The agent, on LangGraph. Its checkpointer saves the conversation.

import { AIMessage, AIMessageChunk } from "@langchain/core/messages";
import { tool } from "@langchain/core/tools";
import { Command, END, GraphRecursionError, interrupt, MessagesAnnotation, Send, START, StateGraph } from "@langchain/langgraph";
import { SqliteSaver } from "@langchain/langgraph-checkpoint-sqlite";
import { ToolNode } from "@langchain/langgraph/prebuilt";
import { ChatOpenAI } from "@langchain/openai";
import Database from "better-sqlite3";
import { z } from "zod";
import { Fatal } from "./jobs.mjs";
import { model, priced, refund } from "./shop.mjs";

/** @import { Run } from "@sluice-relay/client" */
/** @import { Work } from "./once.mjs" */

const refundTool = tool((proposed) => interrupt(proposed), {
	name: "refund", description: "Refunds an invoice.", schema: z.object({ invoice: z.string(), euros: z.number().min(1) }),
});
const chat = new ChatOpenAI({ model }).bindTools([refundTool]);

/** Gives each call a task of its own, and so its interrupt an ID of its own. @param {typeof MessagesAnnotation.State} state */
function route({ messages }) {
	const last = messages.at(-1);
	const calls = AIMessage.isInstance(last) ? last.tool_calls : undefined;
	return calls?.map((call) => new Send("tools", { messages, lg_tool_call: call })) ?? END;
}

/** @param {Work} work @returns {Promise<string>} */
export async function advance(work) {
	const { job, run } = work;
	const graph = new StateGraph(MessagesAnnotation)
		.addNode("model", async ({ messages }) => ({ messages: [await chat.invoke(messages)] }))
		.addNode("tools", new ToolNode([refundTool]))
		.addEdge(START, "model").addConditionalEdges("model", route).addEdge("tools", "model")
		.compile({ checkpointer: new SqliteSaver(new Database(`${job.folder}/graph.db`)) });
	const thread = { configurable: { thread_id: job.id } };

	for (;;) {
		const { createdAt, tasks, values } = await graph.getState(thread);
		if (createdAt && tasks.length === 0) return values.messages.at(-1).text;
		/** @type {Parameters<typeof graph.stream>[0]} */
		let input = createdAt ? null : { messages: [job.prompt] }; // null goes on after a crash
		/** @type {Record<string, string>} */
		const resume = {};
		for (const { id = "", value } of tasks.flatMap((task) => task.interrupts)) {
			resume[id] = await refund(work, id, value);
			input = new Command({ resume });
		}
		try {
			await publish(run, await graph.stream(input, { ...thread, durability: "sync", streamMode: "messages", signal: run.signal }));
		} catch (error) {
			throw error instanceof GraphRecursionError ? new Fatal(error.message) : error;
		}
	}
}

/** Publishes the model's text and usage. @param {Run} run @param {AsyncIterable<[unknown, unknown]>} pieces */
async function publish(run, pieces) {
	let reply;
	for await (const [piece] of pieces) {
		if (!AIMessageChunk.isInstance(piece)) continue;
		if (piece.text) (reply ??= run.reply()).write(piece.text);
		if (!piece.usage_metadata) continue;
		run.usage(priced(piece.usage_metadata.input_tokens, piece.usage_metadata.output_tokens));
		reply?.end();
		reply = undefined;
	}
}
