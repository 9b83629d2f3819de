// The AI SDK as a format of the core in ../chat: a chat is a list of messages, and a run writes the last of them.
import { demand } from "../chat/wire.mjs";
import { keyAt, waitingIn } from "./approvals.mjs";
import { awaitsApproval, Draft, isCall, toolNameOf } from "./draft.mjs";
import { accept, parsePost } from "./post.mjs";
import { chunksOf } from "./replay.mjs";

/** @import { Format, Outlet, Reply } from "../chat/format.mjs" */
/** @import { Json } from "../chat/wire.mjs" */
/** @import { Accepted, Posted } from "./post.mjs" */

/** A call is saved too, so that it leaves a trace if the worker dies while the tool runs. */
const savedAfter = /^(finish-step|reset-step|tool-input-available|tool-output-\w+)$/;
/** The SDK runs a step's tools only after these. After any other, an open call may be one of the server's. */
const orderlyFinishes = [undefined, "stop", "tool-calls"];

/** @param {Json} part */
const isApproved = ({ state, approval }) => state === "approval-responded" && approval.approved;

/** Returns the index of a reply, or -1 if it is gone, or a later prompt follows it. @param {Json[]} messages @param {Json} reply */
function indexOf(messages, reply) {
	const index = messages.findLastIndex(({ id, role }) => id === reply.id || role === "user");
	return messages[index]?.id === reply.id && messages[index].role === "assistant" ? index : -1;
}

/** Reports whether a call that waits in a run's copy of a reply has been answered since. @param {Json} copy @param {Json} stored */
function isOutdated(copy, stored) {
	return copy.parts.some((/** @type {Json} */ part, /** @type {number} */ index) => {
		const saved = stored.parts[index];
		if (!awaitsApproval(part) || !saved?.approval || awaitsApproval(saved)) return false;
		const isAsking = saved.state === "approval-requested"; // its tool runs, and ask has replaced the approval (R4621)
		return isAsking || saved.approval.id === part.approval.id;
	});
}

/** @param {((url: URL) => boolean) | undefined} allowURL @returns {Format<Posted, MessageReply>} */
export function formatOf(allowURL) {
	return {
		parse: (/** @type {any} */ { body, approvable, verdicts }) => verdicts ? { verdicts } : parsePost(body, approvable),
		accept: (posted, transcript, { run }) => new MessageReply(accept(posted, transcript, run, allowURL)),
		joinOf({ type, id, toolCallId }) {
			if (type === "reasoning-delta") return { id, member: "delta" };
			return type === "tool-input-delta" ? { id: toolCallId, member: "inputTextDelta" } : undefined;
		},
	};
}

/** @implements {Reply} */
export class MessageReply {
	#accepted;
	#draft;
	/** @type {string | undefined} */
	#finishReason;

	/** @param {Accepted} accepted */
	constructor(accepted) {
		const { messages, reply, prompt, title, abandoned, unanswered } = accepted;
		this.#accepted = accepted;
		this.#draft = new Draft(reply);
		this.messages = messages;
		/** Whether a call still lacks its approval. The run then only tells the tabs of the answers so far (R5111). */
		this.isWaiting = waitingIn([reply]).length > 0;
		/** A new reply is saved at once, while it is still empty. An approved call is saved as cut off, so that no other run finds it to run. */
		this.saved = [...messages.filter((message) => message !== reply), this.isWaiting ? reply : this.#draft.cutOff()];
		this.abandoned = abandoned;
		this.prompt = prompt;
		this.title = title;
		if (unanswered && !this.isWaiting) {
			/** No call is open in what was saved, so only a prompt can have changed it. @param {Json[]} stored */
			this.undo = (stored) => {
				const index = indexOf(stored, unanswered);
				return index < 0 ? stored : stored.with(index, unanswered);
			};
		}
	}

	/** @param {string} toolCallId */
	keyOf = (toolCallId) => {
		const { reply } = this.#accepted;
		const index = reply.parts.findLastIndex((/** @type {Json} */ part) => part.toolCallId === toolCallId && isApproved(part));
		demand(index >= 0, "keyOf takes the ID of a call that was approved for this run");
		return keyAt(reply, index);
	};

	/** @param {Outlet} outlet */
	async begin({ encoder }) {
		const { reply, results } = this.#accepted;
		await encoder.add({ type: "start", messageId: reply.id, messageMetadata: reply.metadata });
		for (const chunk of chunksOf(reply)) await encoder.repeat(chunk);
		for (const part of reply.parts.filter(isCall)) encoder.calls.adopt(part.toolCallId, toolNameOf(part), isApproved(part));
		for (const chunk of results) await encoder.add(chunk);
	}

	/** @param {Json} chunk */
	add(chunk) {
		if (chunk.type === "start") chunk.messageId = this.#draft.message.id;
		if (chunk.type === "finish") this.#finishReason = chunk.finishReason;
		if (chunk.type === "tool-output-error") chunk.errorText = this.#draft.explain(chunk);
		this.#draft.add(chunk);
		return savedAfter.test(chunk.type) && !chunk.preliminary;
	}

	isWhole() {
		return orderlyFinishes.includes(this.#finishReason);
	}

	endings() {
		return this.#draft.endings();
	}

	/** @param {string} toolCallId */
	noteQuestion(toolCallId) {
		return this.#draft.noteQuestion(toolCallId);
	}

	/** @type {Reply["snapshot"]} */
	snapshot(stage) {
		return stage === "whole" ? new Draft(this.#draft.message).message : this.#draft.cutOff({ keepWaiting: stage === "open" });
	}

	/** Replaces the reply, unless a later turn has begun. @param {Json[]} messages @param {Json} message */
	place(messages, message) {
		if (this.isWaiting) return messages; // another worker may have saved the next answer already
		const index = indexOf(messages, message);
		return index < 0 || isOutdated(message, messages[index]) ? undefined : messages.with(index, message);
	}
}
