// An ordinary Mastra agent with a mock model, behind AG-UI's own adapter. It knows nothing of Sluice.
import { MastraAgent } from "@ag-ui/mastra";
import { Agent } from "@mastra/core/agent";
import { Mastra } from "@mastra/core/mastra";
import { InMemoryStore } from "@mastra/core/storage";
import { createTool } from "@mastra/core/tools";
import { z } from "zod";
import { logOf, serve, slowWords } from "./cases_agent.mjs";

/** A slow prompt names its thread, which a model does not know otherwise. @param {any} call */
async function* parts({ prompt }) {
	const { role, content } = prompt.at(-1);
	const text = role === "tool" ? "" : content.at(-1).text;
	const [command, argument] = text.split(" ");
	const usage = { inputTokens: 100, outputTokens: 7, totalTokens: 107 };
	if (command === "refund") {
		yield { type: "tool-call", toolCallId: crypto.randomUUID(), toolName: "refund", input: `{"euros":${argument}}` };
		return yield { type: "finish", finishReason: "tool-calls", usage };
	}
	const words = command === "slow" ? slowWords(argument) : [text ? `re: ${text}` : "Refunded."];
	yield { type: "text-start", id: "t" };
	for await (const delta of words) yield { type: "text-delta", id: "t", delta };
	yield { type: "text-end", id: "t" };
	yield { type: "finish", finishReason: "stop", usage };
}

const model = {
	specificationVersion: "v2", provider: "mock", modelId: "mock-1", supportedUrls: {},
	doStream: async (/** @type {unknown} */ call) => ({ stream: ReadableStream.from(parts(call)) }),
};
const refund = createTool({
	id: "refund", description: "Pays money back.", inputSchema: z.object({ euros: z.number() }), requireApproval: true,
	async execute(_, { agent }) {
		logOf(agent.threadId).refunds++;
		return "paid";
	},
});
const shop = new Agent({ id: "shop", name: "shop", instructions: "Help.", model, tools: { refund } });
const app = new Mastra({ agents: { shop }, storage: new InMemoryStore(), logger: false });

export const mastra = await serve((input, send, closed) => new Promise((resolve) => {
	const adapter = new MastraAgent({ agent: app.getAgent("shop"), resourceId: "everybody" });
	const reading = adapter.run(input).subscribe({ next: send, error: resolve, complete: resolve });
	closed.addEventListener("abort", () => reading.unsubscribe());
}));
