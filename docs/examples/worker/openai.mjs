// The agent, on the OpenAI Agents SDK.

import { Agent, MaxTurnsExceededError, OpenAIProvider, Runner, RunState, tool } from "@openai/agents";
import { z } from "zod";
import { Fatal } from "./jobs.mjs";
import { model, priced, refund } from "./shop.mjs";

/** @import { ModelProvider } from "@openai/agents" */
/** @import { Work } from "./once.mjs" */

/** @param {Work} work */
export async function advance(work) {
	const { job } = work;
	/** The calls of this turn that are paid or denied. @type {{id: string, args: string, result: string}[]} */
	let settled = [];
	const refundTool = tool({
		name: "refund", description: "Refunds an invoice.",
		parameters: z.object({ invoice: z.string(), euros: z.number().min(1) }),
		needsApproval: true,
		execute(_args, _context, details) {
			const index = settled.findIndex(({ id, args }) => id === details?.toolCall?.callId && args === details.toolCall.arguments);
			return index < 0 ? "Not paid: nobody was asked. Call again." : settled.splice(index, 1)[0].result;
		},
	});
	const agent = new Agent({ name: "refunds", model, tools: [refundTool] });

	for (;;) {
		const state = job.state ? await RunState.fromString(agent, job.state.text) : undefined;
		settled = [];
		for (const [index, call] of state?.getInterruptions().entries() ?? []) {
			if (call.rawItem.type !== "function_call" || call.name !== "refund") throw new Fatal(`nobody approves the tool ${call.name}`);
			const { callId: id, arguments: args } = call.rawItem;
			const name = `${job.state.turn}/${index}/${id}`; // two inner agents may use the same ID
			settled.push({ id, args, result: await refund(work, name, JSON.parse(args)) });
			state?.approve(call);
		}
		const result = await stream(work, agent, state);
		if (result.interruptions.length === 0) return result.finalOutput ?? "";
		job.state = { turn: (job.state?.turn ?? 0) + 1, text: result.state.toString() };
		job.save();
	}
}

/** Runs the agent until it ends or needs an approval, and publishes its text and usage. @param {Work} work @param {Agent} agent @param {RunState<any, Agent>} [state] */
async function stream({ job, run }, agent, state) {
	let { inputTokens = 0, outputTokens = 0 } = state?.usage ?? {};
	const failed = new AbortController();
	const signal = AbortSignal.any([run.signal, failed.signal]);
	const result = await new Runner({ modelProvider: sharedModels(failed) }).run(agent, state ?? job.prompt, { stream: true, signal });
	function reportUsage() {
		const total = result.state.usage; // unlike the stream, it includes the agents that are used as tools
		if (total.inputTokens > inputTokens || total.outputTokens > outputTokens) run.usage(priced(total.inputTokens - inputTokens, total.outputTokens - outputTokens));
		({ inputTokens, outputTokens } = total);
	}
	try {
		let reply;
		for await (const event of result) {
			reportUsage();
			if (event.type !== "raw_model_stream_event") continue;
			if (event.data.type === "output_text_delta") (reply ??= run.reply()).write(event.data.delta);
			if (event.data.type !== "response_done") continue;
			reply?.end();
			reply = undefined;
		}
		await result.completed;
	} catch (error) {
		signal.throwIfAborted();
		throw error instanceof MaxTurnsExceededError ? new Fatal(error.message) : error;
	} finally {
		reportUsage();
	}
	signal.throwIfAborted();
	return result;
}

/**
 * The models of all agents. The failure of one aborts them all, so that the job is retried.
 * Otherwise an outer agent would hear that an inner one has failed, but not that it has paid.
 * @param {AbortController} failed @returns {ModelProvider}
 */
function sharedModels(failed) {
	const provider = new OpenAIProvider();
	/** @param {unknown} error @returns {never} */
	function fail(error) {
		failed.abort(error);
		throw error;
	}
	return {
		async getModel(name) {
			const real = await provider.getModel(name);
			return {
				getResponse: (request) => real.getResponse(request).catch(fail),
				async *getStreamedResponse(request) {
					try {
						yield* real.getStreamedResponse(request);
					} catch (error) {
						fail(error);
					}
				},
			};
		},
	};
}
