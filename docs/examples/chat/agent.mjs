import { convertToModelMessages, isStepCount, streamText, tool, toUIMessageStream } from "ai";
import { z } from "zod";
import { model, pay } from "./stand-ins.mjs";

/** @import { Staff, Turn } from "@sluice-relay/client/ai-sdk/server" */

// A tool without `execute` runs in the page.
const timeZone = tool({ inputSchema: z.object({}), outputSchema: z.string() });

export const approvable = ["refund"];

/** @type {Staff} */
export const staff = {
	largeRefund: ({ euros }, session) => ({ prompt: `Refund ${euros} euros in the chat ${session}?`, from: ["support"] }),
};

/** @param {string} user @param {Turn} turn */
export async function reply(user, { messages, signal, keyOf, reportUsage }) {
	const refundUpTo = (/** @type {number} */ limit) => tool({
		inputSchema: z.object({ euros: z.number().positive().max(limit) }),
		execute: ({ euros }, { toolCallId }) => pay(user, euros, { idempotencyKey: keyOf(toolCallId) }),
	});
	const { stream } = streamText({
		model,
		prompt: await convertToModelMessages(messages, { ignoreIncompleteToolCalls: true }),
		tools: { refund: refundUpTo(100), largeRefund: refundUpTo(10_000), timeZone },
		toolApproval: { refund: "user-approval", largeRefund: "user-approval" },
		stopWhen: isStepCount(5),
		abortSignal: signal,
		onStepEnd: reportUsage,
	});
	return toUIMessageStream({ stream, onError: () => "Something went wrong." });
}
