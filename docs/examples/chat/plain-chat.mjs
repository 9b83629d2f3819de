// The AI SDK has a Chat for React, Vue and Svelte. This one is for a page without a framework.
import { AbstractChat } from "ai";

/** @import { ChatInit, ChatState, UIMessage } from "ai" */

/** @extends {AbstractChat<UIMessage>} */
export class Chat extends AbstractChat {
	/** @param {ChatInit<UIMessage>} options @param {(messages: UIMessage[]) => void} render Called after each change. */
	constructor(options, render) {
		/** @type {UIMessage[]} */
		let messages = [];
		/** @param {UIMessage[]} changed */
		function update(changed) {
			messages = changed;
			render(messages);
		}
		/** @type {ChatState<UIMessage>} */
		const state = {
			status: "ready",
			error: undefined,
			get messages() { return messages; },
			set messages(changed) { update(changed); },
			pushMessage: (message) => update([...messages, message]),
			popMessage: () => update(messages.slice(0, -1)),
			replaceMessage: (index, message) => update(messages.with(index, message)),
			snapshot: (value) => structuredClone(value),
		};
		super({ ...options, state });
	}
}
