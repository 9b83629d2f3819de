// The agent, on the Claude Agent SDK. It uses the SDK's own tools, and stays alive while it asks.

import { query } from "@anthropic-ai/claude-agent-sdk";
import { Fatal } from "./jobs.mjs";
import { staff } from "./shop.mjs";

/** @import { CanUseTool, Options, SDKAssistantMessage, SDKUserMessage } from "@anthropic-ai/claude-agent-sdk" */
/** @import { Run } from "@sluice-relay/client" */

/** @param {import("./once.mjs").Work} work */
export async function advance({ job, run }) {
	const abortController = new AbortController();
	run.signal.addEventListener("abort", () => abortController.abort());
	/** @type {Options} */
	const options = { permissionMode: "default", settingSources: [], canUseTool: askStaff(run), abortController };
	const calls = new Map();
	let last;
	try {
		for await (const item of query({ prompt: job.prompt, options })) {
			if (item.type === "assistant" || item.type === "user") await publish(run, item, calls);
			if (item.type === "result") last = item;
		}
	} catch (error) {
		if (!last?.subtype.startsWith("error_max_")) throw error;
	} finally {
		for (const [model, used] of Object.entries(last?.modelUsage ?? {})) { // each result has the running total
			const inputTokens = used.inputTokens + used.cacheReadInputTokens + used.cacheCreationInputTokens;
			run.usage({ model, inputTokens, outputTokens: used.outputTokens, cost: used.costUSD, currency: "USD" });
		}
	}
	if (last?.subtype.startsWith("error_max_")) throw new Fatal(`the agent has reached a limit: ${last.subtype}`);
	if (last?.subtype !== "success" || last.is_error) throw new Error(`the agent has failed: ${last?.subtype}`);
	return last.result;
}

/** @param {Run} run @returns {CanUseTool} */
function askStaff(run) {
	return async (name, input, { signal }) => {
		const how = { from: staff, signal };
		if (name !== "AskUserQuestion") {
			const { allowed, by, text } = await run.ask(`Run ${name} with ${JSON.stringify(input)}?`, how);
			return allowed ? { behavior: "allow", updatedInput: input } : { behavior: "deny", message: `Denied by ${by}. ${text}` };
		}
		/** @type {Record<string, string>} */
		const answers = {};
		for (const { question, options } of /** @type {{question: string, options: {label: string}[]}[]} */ (input.questions)) {
			const { option, by, text } = await run.ask(`${question} (${options.map(({ label }) => label).join(", ")})`, { ...how, text: true });
			if (option === "deny") return { behavior: "deny", message: `Denied by ${by}. ${text}` };
			answers[question] = text;
		}
		return { behavior: "allow", updatedInput: { ...input, answers } };
	};
}

/** Publishes a message's text and tool calls. @param {Run} run @param {SDKAssistantMessage | SDKUserMessage} item @param {Map<string, object>} calls */
async function publish(run, { type, message }, calls) {
	for (const block of typeof message.content === "string" ? [] : message.content) {
		if (block.type === "text" && type === "assistant") await run.reply().pipe([block.text]);
		if (block.type === "tool_use") {
			calls.set(block.id, { name: block.name, call_id: block.id });
			run.emit("tool.requested", { tool: calls.get(block.id), args: block.input });
		}
		if (block.type !== "tool_result") continue;
		const tool = calls.get(block.tool_use_id);
		if (block.is_error) run.emit("tool.failed", { tool, error: { message: block.content } });
		else run.emit("tool.completed", { tool, result: block.content });
	}
}
