// CopilotKit's AgentRunner on top of Threads.
import { AgentRunner } from "@copilotkit/runtime/v2";
import { finalize, from } from "rxjs";

/** @import { RunRequest, Threads } from "@sluice-relay/client/ag-ui" */
/** @import { AgentRunnerConnectRequest, AgentRunnerIsRunningRequest, AgentRunnerRunRequest, AgentRunnerStopRequest } from "@copilotkit/runtime/v2" */

/** Threads refuses an empty owner, so a runtime without `identifyUser` reaches no thread. */
export class SluiceRunner extends AgentRunner {
	/** @param {Threads} threads @param {Pick<RunRequest, "answer" | "allowEditedArgs" | "keepRawEvents" | "waitUntil">} [options] */
	constructor(threads, options) {
		super();
		this.threads = threads;
		this.options = options;
	}

	/** @param {AgentRunnerRunRequest} request */
	run({ ownerId: owner = "", input, agent }) {
		return observe((signal) => this.threads.run({ ...this.options, owner, input, agent, signal }));
	}

	/** @param {AgentRunnerConnectRequest} request */
	connect({ ownerId: owner = "", threadId }) {
		return observe((signal) => this.threads.connect({ owner, threadId, signal }));
	}

	/** @param {AgentRunnerStopRequest} request */
	stop({ ownerId: owner = "", threadId, runId }) {
		return this.threads.stop({ owner, threadId, runId });
	}

	/** @param {AgentRunnerIsRunningRequest} request */
	async isRunning({ ownerId: owner = "", threadId }) {
		return (await this.threads.status({ owner, threadId })).isRunning;
	}

	/** @param {string} threadId @param {{ownerId: string}} scope */
	async isThreadAccessible(threadId, { ownerId: owner }) {
		return (await this.threads.status({ owner, threadId })).isAllowed;
	}
}

/** @param {(signal: AbortSignal) => AsyncIterable<object>} read */
function observe(read) {
	const reader = new AbortController();
	const events = from(read(reader.signal)).pipe(finalize(() => reader.abort()));
	return /** @type {ReturnType<AgentRunner["run"]>} */ (events);
}
