// Keeps a refused prompt and its error from vanishing when the page reloads its transcript (R4630).

/** @import { ChatTransport, UIMessage, UIMessageChunk } from "ai" */
/** @import { Refusal } from "../ai-sdk.mjs" */

/**
 * Returns nothing for a failure after which the run may have started, such as a proxy's 504.
 * @param {Parameters<ChatTransport<UIMessage>["sendMessages"]>[0]} request @param {any} error @returns {Refusal | undefined}
 */
export function refusalOf({ messages, trigger }, error) {
	const status = error?.statusCode;
	const isRefused = (status >= 400 && status < 500) || status === 503;
	if (!isRefused) return undefined;
	const parts = trigger === "regenerate-message" ? [] : messages.at(-1)?.parts ?? [];
	const texts = parts.filter((part) => part.type === "text").map((part) => part.text);
	return { error, text: texts.join("\n"), files: parts.filter((part) => part.type === "file") };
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
