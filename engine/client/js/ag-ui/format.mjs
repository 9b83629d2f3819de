// AG-UI as a format of the core in ../chat. Nothing that is posted is trusted, but only what the core reads is checked here.
import { check, Refusal } from "../chat/format.mjs";
import { maxLength, maxMessages, tooLargeText } from "./post.mjs";
import { AgentReply } from "./reply.mjs";
import { noThreadText, settled } from "./thread.mjs";

/** @import { ResumeEntry, RunRequest } from "../ag-ui.mjs" */
/** @import { Format } from "../chat/format.mjs" */
/** @import { Json } from "../chat/wire.mjs" */
/** @typedef {{threadId: string, runId: string, messages: Json[], state?: unknown, resume?: ResumeEntry[], forwardedProps?: Json}} Input */
/** @typedef {Omit<RunRequest, "input"> & {input: Input, onAccept: (reply: AgentReply) => void}} Post */

const maxAnswers = 1000;

/** @param {unknown} value */
const isString = (value) => typeof value === "string";

/** @param {any} message */
const isMessage = (message) => isString(message?.id) && isString(message.role);

/** @param {any} entry */
const isAnswer = (entry) => isString(entry?.interruptId) && ["resolved", "cancelled"].includes(entry.status);

/** With LangGraph's command, a user could overrule staff, or change the call that she approves. Its Python adapter lowers the names. @param {Json | undefined} props */
function dropCommand(props) {
	if (typeof props !== "object" || props === null) return;
	for (const name of Object.keys(props)) {
		if (name.toLowerCase() === "command") delete props[name];
	}
}

/** @param {Post} post @returns {Post} */
function parse(post) {
	const json = JSON.stringify(post.input);
	if (json.length > maxLength) throw new Refusal(413, tooLargeText);
	/** @type {Input} */
	const input = JSON.parse(json);
	const { runId, messages } = input;
	const resume = input.resume ?? [];
	check(isString(runId) && runId !== "" && runId.length <= 128, "The run needs an ID of 1 to 128 characters.");
	check(Array.isArray(messages) && messages.every(isMessage), "The post needs a list of messages, each with an ID and a role.");
	if (messages.length > maxMessages) throw new Refusal(413, tooLargeText);
	check(Array.isArray(resume) && resume.length <= maxAnswers && resume.every(isAnswer), "Each answer needs an interrupt's ID and a status.");
	check(new Set(resume.map(({ interruptId }) => interruptId)).size === resume.length, "An interrupt takes only one answer.");
	// With other arguments, a user could turn her own approval into one that needs staff.
	check(!post.answer || post.allowEditedArgs || resume.every(({ payload }) => payload?.editedArgs === undefined), "An answer cannot change the call.");
	if (post.answer || resume.length > 0) dropCommand(input.forwardedProps);
	return { ...post, input };
}

/** @type {Format<Post, AgentReply>} */
export const format = {
	parse,
	accept(post, thread, start) {
		// The browser chooses the ID, which may name a session that is no thread at all.
		const isAllowed = thread ? thread.owner === post.owner : start.isNewSession;
		if (!isAllowed) throw new Refusal(404, noThreadText);
		const stored = thread ?? { owner: post.owner, messages: [], state: {}, interrupts: [], questions: [], abandoned: [], usedIDs: [] };
		const reply = new AgentReply(post, settled(stored), stored.messages, start);
		post.onAccept(reply);
		return reply;
	},
	joinOf({ type, messageId, toolCallId, metadata }) {
		const isDelta = type === "REASONING_MESSAGE_CONTENT" || type === "TOOL_CALL_ARGS";
		return isDelta && !metadata ? { id: toolCallId ?? messageId, member: "delta" } : undefined;
	},
};
