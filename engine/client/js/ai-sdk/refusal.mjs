// Keeps a refused prompt and its error from vanishing when the page reloads its transcript (R4630).

/** @import { ChatTransport, UIMessage, UIMessageChunk } from "ai" */
/** @import { Refusal } from "../ai-sdk.mjs" */
/** @typedef {{prompt?: UIMessage, refusal: Refusal}} Failure A post that has failed. A request to regenerate has no prompt. */

/** After any other failure of a post, such as a proxy's 504, a worker may still save the prompt. @param {number} status */
export const refuses = (status) => (status >= 400 && status < 500) || status === 503;

/** @param {UIMessage["parts"]} parts */
const textOf = (parts) => parts.filter((part) => part.type === "text").map((part) => part.text).join("\n");

/** @param {Parameters<ChatTransport<UIMessage>["sendMessages"]>[0]} request @param {any} error @returns {Failure} */
export function failureOf({ messages, trigger }, error) {
	const prompt = trigger === "regenerate-message" ? undefined : messages.at(-1);
	const parts = prompt?.parts ?? [];
	return { prompt, refusal: { error, text: textOf(parts), files: parts.filter((part) => part.type === "file") } };
}

/** Returns the index of a prompt, or -1. The text counts too, because an edit keeps the ID. @param {UIMessage[]} transcript @param {Failure} failure */
export function findPrompt(transcript, { prompt, refusal }) {
	return transcript.findIndex(({ id, parts }) => id === prompt?.id && textOf(parts) === refusal.text);
}

/** The SDK has no error while it reads, so the error can only follow the reply. @param {ReadableStream<UIMessageChunk>} reply @param {string} errorText */
export function endWithError(reply, errorText) {
	let awaitsTools = false;
	/** @type {TransformStream<UIMessageChunk, UIMessageChunk>} */
	const ending = new TransformStream({
		transform(chunk, controller) {
			if (chunk.type === "finish") awaitsTools = chunk.finishReason === "tool-calls";
			controller.enqueue(chunk);
		},
		flush(controller) {
			// After an error, the SDK would not post the results of the page's tools.
			if (!awaitsTools) controller.enqueue({ type: "error", errorText });
		},
	});
	return reply.pipeThrough(ending);
}
