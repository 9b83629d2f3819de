// The AI SDK as a format of the core in ../chat: a chat is a list of messages, and a run writes the last of them.
import { demand } from "../chat/wire.mjs";
import { hasAllow, keyAt, waitingIn } from "./approvals.mjs";
import { endQuestions, showQuestions } from "./board.mjs";
import { awaitsApproval, Draft, endOfCall, isCall, toolNameOf } from "./draft.mjs";
import { accept, parsePost } from "./post.mjs";
import { chunksOf } from "./replay.mjs";

/** @import { Event } from "../client.mjs" */
/** @import { Format, Outlet, Reply } from "../chat/format.mjs" */
/** @import { Json } from "../chat/wire.mjs" */
/** @import { Accepted, Policy, Posted } from "./post.mjs" */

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

/** Reports whether a call that waits in a run's copy of a reply has got its answer or its result since. @param {Json} copy @param {Json} stored */
function isOutdated(copy, stored) {
	return copy.parts.some((/** @type {Json} */ part, /** @type {number} */ index) => {
		const saved = stored.parts[index];
		// The run itself has saved a call of the page only as open, or as cut off.
		if (part.state === "input-available") return saved?.toolCallId === part.toolCallId && saved.state.startsWith("output-") && saved.errorText !== endOfCall(part)[0].errorText;
		if (!awaitsApproval(part) || !saved?.approval || awaitsApproval(saved)) return false;
		const isAsking = saved.state === "approval-requested"; // its tool runs, and ask has replaced the approval (R4621)
		return isAsking || saved.approval.id === part.approval.id;
	});
}

/** @param {Policy} policy @returns {Format<{posted: Posted, person: string}, MessageReply>} */
export function formatOf(policy) {
	return {
		parse({ body, approvable, verdicts, person = "the user" }) {
			const posted = approvable ? parsePost(body, approvable, policy) : {};
			return { posted: { ...posted, ...(verdicts && { verdicts }) }, person };
		},
		accept: ({ posted, person }, transcript, { run, questions }) => new MessageReply(accept(posted, transcript, run, policy), { person, questions, staff: policy.staff }),
		joinOf({ type, id, toolCallId }) {
			if (type === "reasoning-delta") return { id, member: "delta" };
			return type === "tool-input-delta" ? { id: toolCallId, member: "inputTextDelta" } : undefined;
		},
	};
}

/** @implements {Reply} */
export class MessageReply {
	#accepted;
	#audience;
	#draft;
	#hasAllow;
	/** @type {string | undefined} */
	#finishReason;

	/** @param {Accepted} accepted @param {{person: string, staff: string[], questions: Event[]}} audience who approves, and the session's open questions */
	constructor(accepted, audience) {
		const { messages, reply, prompt, title, cancelled = [], refusal, unanswered } = accepted;
		this.#audience = audience;
		this.#hasAllow = hasAllow(reply);
		this.#accepted = accepted;
		this.#draft = new Draft(reply);
		this.messages = messages;
		/** Whether a call still lacks its approval. The run then only tells the tabs of the answers so far (R5111). */
		this.isWaiting = waitingIn([reply]).length > 0;
		/** A new reply is saved at once, while it is still empty. An approved call is saved as cut off, so that no other run finds it to run. */
		this.saved = [...messages.filter((message) => message !== reply), this.#marked(this.isWaiting ? reply : this.#draft.cutOff())];
		this.cancelled = cancelled;
		this.refusal = refusal;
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
	async begin(outlet) {
		const { encoder } = outlet;
		const { messages, reply, results, denied = [] } = this.#accepted;
		await endQuestions(outlet, this.#audience.questions, messages, this.#audience.person);
		for (const { part } of denied) {
			encoder.calls.adopt(part.toolCallId, toolNameOf(part));
			await encoder.calls.publish({ type: "tool-output-denied", toolCallId: part.toolCallId });
		}
		await encoder.add({ type: "start", messageId: reply.id, messageMetadata: reply.metadata });
		for (const chunk of chunksOf(reply)) await encoder.repeat(chunk);
		for (const part of reply.parts.filter(isCall)) encoder.calls.adopt(part.toolCallId, toolNameOf(part), isApproved(part));
		for (const chunk of results) await encoder.add(chunk);
	}

	/** @param {Outlet} outlet */
	async finish(outlet) {
		if (this.isWaiting) return; // an earlier run has shown them
		const { person, staff } = this.#audience;
		await showQuestions(outlet, waitingIn([this.snapshot("whole")]).filter(({ part }) => !staff.includes(toolNameOf(part))), person);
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

	noteAllow() {
		this.#hasAllow = true;
	}

	/** @type {Reply["snapshot"]} */
	snapshot(stage) {
		return this.#marked(stage === "whole" ? new Draft(this.#draft.message).message : this.#draft.cutOff({ keepWaiting: stage === "open" }));
	}

	/** The parts cannot tell of an Allow: one for `ask` leaves no trace, and a stream may replace an approved call (R5115). @param {Json} message */
	#marked(message) {
		return this.#hasAllow || message.parts.some(isCall) ? { ...message, sluiceAllowed: this.#hasAllow } : message;
	}

	/** Replaces the reply, unless a later turn has begun. @param {Json[]} messages @param {Json} message */
	place(messages, message) {
		if (this.isWaiting) return messages; // another worker may have saved the next answer already
		const index = indexOf(messages, message);
		return index < 0 || isOutdated(message, messages[index]) ? undefined : messages.with(index, message);
	}
}
