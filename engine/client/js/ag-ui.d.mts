// Runs, joins and stops the threads of any AG-UI agent, from any worker. It is tested with version 1 of `@ag-ui/client`, and imports nothing of it.
// All durations are in milliseconds.
import type { Answer, AskOptions, Options } from "./client.mjs";

/** An event of AG-UI, such as `{type: "RUN_STARTED", threadId, runId}`. */
export interface AgentEvent {
	type: any;
	[member: string]: any;
}

/** What `Threads` uses of AG-UI's `AbstractAgent`, such as an `HttpAgent`. */
export interface Agent {
	threadId: string;
	messages: any[];
	state: any;
	runAgent(parameters: any, subscriber: any): Promise<unknown>;
	abortRun(): void;
	detachActiveRun(): Promise<void>;
}

export interface Interrupt {
	id: string;
	reason: string;
	/** If the agent gives none, it names the call with all its arguments, or else has the metadata. Only one with a `responseSchema` may lack it. */
	message?: string;
	toolCallId?: string;
	/** After this, the user cannot answer, and the next run cancels the thread's interrupts. */
	expiresAt?: string;
	responseSchema?: Record<string, any>;
	metadata?: Record<string, any>;
}

export interface ResumeEntry {
	interruptId: string;
	status: "resolved" | "cancelled";
	payload?: any;
}

/** Store it whole, as JSON. It has further members of its own, so never send it to a page. */
export interface Thread {
	owner: string;
	/** While a run is open, those at its start. */
	messages: any[];
	state: any;
	/** Those that wait for the owner. */
	interrupts: Interrupt[];
}

/** The token must be able to publish, observe and control. All workers need the same `agent`. */
export interface ThreadsOptions extends Omit<Options, "commands" | "onProblem"> {
	/** Returns what `update` has last saved, or nothing for a new thread. */
	load: (threadId: string) => Thread | null | undefined | PromiseLike<Thread | null | undefined>;
	/**
	 * Loads a thread, and saves what `change` returns for it. If `change` throws, it saves nothing and throws too.
	 * Do both in one transaction, also for a new thread, so that it has one owner and an answer counts once. `change` may be called again for a retry.
	 */
	update: (threadId: string, change: (thread: Thread | null | undefined) => Thread) => unknown;
	/**
	 * Publishes the text of each prompt, so that the board shows a conversation, and the start of the first as the thread's title.
	 * The relay can then also read the agent's snapshots, state and custom events, with any attachments in them. By default those are encrypted.
	 */
	publishPrompts?: boolean;
	/** How soon a run counts as interrupted if its worker is silent while the relay answers. By default 30 s, and at least 2 s. */
	interruptAfter?: number;
	/** Gets the client's problems, and what an agent, `answer` or a save has thrown. By default they go to `console.error`. */
	onProblem?: (error: unknown) => void;
}

export interface ThreadRequest {
	/** The signed-in user. A thread belongs to the first who posts to it. */
	owner: string;
	threadId: string;
}

export interface RunRequest {
	/** The signed-in user. */
	owner: string;
	/** The posted `RunAgentInput`. Check its schema and limit its size yourself: `run` checks only what it reads. The agent gets the saved messages, to which a post only adds. */
	input: unknown;
	/** This request's own copy, because the run sets its thread, messages and state. */
	agent: Agent;
	/** Decides the agent's interrupts on the server, such as by asking staff. Without it, all go to the user. */
	answer?: Answerer;
	/** With `answer`, a user's answer with `editedArgs` is refused, unless this is set. Your tools must then check what needs staff. */
	allowEditedArgs?: boolean;
	/** Passes on `RAW` events and each `rawEvent`. They may hold the system prompt, and can be very large. */
	keepRawEvents?: boolean;
	/** The host's way to wait for work after a response, such as `after` of Next.js. */
	waitUntil?: (promise: Promise<void>) => void;
	/** Ends the events, but not the run. */
	signal?: AbortSignal;
}

/** Returns an entry for each interrupt, or nothing to leave them all to the user. Its wait ends with its worker, and the next run then cancels them. */
export type Answerer = (interrupts: Interrupt[], run: {
	/** Asks as `Session.ask` does, in this run. With `toolCallId`, the board shows the question with that call. */
	ask: (prompt: string, options?: Omit<AskOptions, "run" | "cause" | "signal" | "key" | "wait" | "repeatable"> & { toolCallId?: string }) => Promise<Answer>;
	/** A copy of the thread's messages, with the calls that the interrupts name. */
	messages: any[];
	/** Aborts on Stop, at the end of `close`'s wait, and when this worker has lost the run. */
	signal: AbortSignal;
}) => ResumeEntry[] | undefined | PromiseLike<ResumeEntry[] | undefined>;

/** Runs the agents of one worker, and saves their threads. Its calls throw what `load` throws, and `run` also if `update` cannot save the post. */
export class Threads {
	constructor(options: ThreadsOptions);
	/**
	 * Saves a post, starts a run that goes on without its reader, and yields its events. A refusal is a `RUN_ERROR` with a `code`: "400" for a bad post,
	 * "404" for another's thread, "409" if the thread is busy, waits for another answer or would lose an approved call, "413" if it is too large, or "503" after `close` or without a relay.
	 */
	run(request: RunRequest): AsyncGenerator<AgentEvent, void>;
	/** Yields the thread as one run: its messages and state, and then the open run from its start, or else the open interrupts. Another's thread is empty. */
	connect(request: ThreadRequest & { signal?: AbortSignal }): AsyncGenerator<AgentEvent, void>;
	/** Reports whether it has stopped a run. With a `runId`, it stops no other. If the run's worker does not answer, the run ends as interrupted. */
	stop(request: ThreadRequest & { runId?: string }): Promise<boolean>;
	/** A new thread is allowed. A dead worker's run counts as running until the next post. */
	status(request: ThreadRequest): Promise<{ isAllowed: boolean; isRunning: boolean }>;
	/** Call it on SIGTERM. It refuses further posts, lets runs and their readers finish for `wait`, by default 20 s, saves and ends the rest, and disconnects. */
	close(options?: { wait?: number }): Promise<void>;
}
