// For a page without CopilotKit: AG-UI's HttpAgent, with the two calls that its protocol lacks. route.mjs serves it.
import { HttpAgent, runHttpRequest, transformHttpEventStream } from "@ag-ui/client";

export class ThreadAgent extends HttpAgent {
	/** @param {import("@ag-ui/client").HttpAgentConfig} options */
	constructor(options) {
		super(options);
		/** @type {string | undefined} */
		this.shownRun = undefined;
		this.subscribe({ onRunStartedEvent: ({ event }) => void (this.shownRun = event.runId) });
	}

	/** A snapshot spares the page's reasoning, which the replay would then double. @type {HttpAgent["connectAgent"]} */
	connectAgent(...parameters) {
		this.setMessages([]);
		return super.connectAgent(...parameters);
	}

	connect() {
		return transformHttpEventStream(runHttpRequest(() => this.post("connect")));
	}

	/** The stream stays open, and brings the run's end. */
	abortRun() {
		this.post("stop", this.shownRun).catch(console.error);
	}

	/** @param {string} action @param {string} [runId] */
	post(action, runId) {
		const headers = { ...this.headers, "Content-Type": "application/json" };
		return this.fetch(`${this.url}/${action}`, { method: "POST", headers, body: JSON.stringify({ threadId: this.threadId, runId }) });
	}
}
