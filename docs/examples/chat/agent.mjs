import { convertToModelMessages, isStepCount, streamText, tool, toUIMessageStream } from "ai";
import { z } from "zod";
import { model, pay } from "./stand-ins.mjs";

/** @import { Turn } from "@sluice-relay/client/ai-sdk/server" */

// A tool without `execute` runs in the page.
const timeZone = tool({ inputSchema: z.object({}), outputSchema: z.string() });

/** @param {string} user @param {Turn} turn */
export async function reply(user, { messages, signal, ask, reportUsage }) {
	const refund = tool({
		inputSchema: z.object({ euros: z.number() }),
		async execute({ euros }, { toolCallId }) {
			const answer = await ask(`Refund ${euros} euros?`, { from: [user], addressed: true, toolCallId });
			return answer.allowed ? pay(user, euros) : "The refund was denied.";
		},
	});
	const { stream } = streamText({
		model,
		prompt: await convertToModelMessages(messages, { ignoreIncompleteToolCalls: true }),
		tools: { refund, timeZone },
		stopWhen: isStepCount(5),
		abortSignal: signal,
		onStepEnd: reportUsage,
	});
	return toUIMessageStream({ stream, onError: () => "Something went wrong." });
}
