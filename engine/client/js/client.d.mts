// The API of Sluice's client. All durations are in milliseconds.

/** Chooses the address and the token. It opens no connection; the first event does. */
export function connect(options?: Options): Client;

/** Returns the digest that binds an answer to a question's `data`. `ask` and `command` use it by themselves. */
export function digest(data: unknown): string;

export interface Options {
	/** By default `SLUICE_URL`, the invitation's or the saved login's; in a page, the relay that served this module. */
	url?: string;
	/**
	 * A token or an invitation, or a function that is called for each connection and before a signed token expires.
	 * By default `AEP_TOKEN`, `AEP_TOKEN_FILE` or the saved login's.
	 */
	token?: string | (() => string | Promise<string>);
	/** The `agent` of this client's events. By default "client". */
	agent?: string;
	/** A handler for each type of command that this client's sessions accept. */
	commands?: Record<string, Handler>;
	/** Gets each outage and each refused event. By default they go to `console.warn`. It may be asynchronous: nothing waits for it, and its failure is logged. */
	onProblem?: (error: SluiceError) => void;
	/** The most bytes of events that the relay has not confirmed. By default 8 MiB. */
	maxPending?: number;
	/** How long a call waits for a relay that makes no progress. By default 30 s. */
	timeout?: number;
	/** How often the relay shows that a connection is alive, from 1 to 25 s. The client reconnects after 2.5 times as much silence. By default 5 s. */
	heartbeat?: number;
}

export interface Client {
	/** Returns the open session of that name, or else a new one in a higher epoch. */
	session(name?: string, options?: SessionOptions): Session;
	/** Queues a finished event unchanged, or throws `full`. It can be passed as the sink of an SDK's emitter. */
	send: (event: object | string) => void;
	/** Resolves when the relay has confirmed all earlier events and releases, and rejects if it has refused one. */
	flush(): Promise<void>;
	/** Sends a command, retries it, and resolves to the agent's `control.accepted`. */
	command(session: string, type: string, data?: object, options?: CommandOptions): Promise<Event>;
	/** Yields events and gaps, across disconnects. It reads only as fast as its caller. */
	follow(options?: FollowOptions): AsyncGenerator<Item, void, void>;
	/** Withdraws open questions, flushes and disconnects. A command whose handler is still running is not acknowledged. */
	close(): Promise<void>;
}

export interface SessionOptions {
	/** In a fleet with owners, lets others publish into the session. */
	shared?: boolean;
	/** Orders the turns of a session, so it must rise with each. By default the clock's milliseconds. */
	epoch?: number;
	/** The `source` of its events. By default `aep://HOST/agent/AGENT/session/SESSION`. */
	source?: string;
}

export interface Session {
	readonly name: string;
	/** Queues an event and returns its `id`, or throws `full`. */
	emit(type: string, data?: object, attributes?: Attributes): string;
	/** Asks a person, by default for permission. It rejects with `timeout` or `cancelled` if nobody answers. */
	ask(prompt: string, options?: AskOptions): Promise<Answer>;
	/** Withdraws open questions and gives up the session's commands, as `session.ended` does. Await `flush` before another worker takes over. */
	release(): void;
}

/** How much content an event's `data` holds. A reader with a lower ceiling gets only metadata. */
export type Level = "none" | "metadata" | "redacted" | "full";

/** Further members of an event, such as `run`, `cause`, `severity` or `sluiceproject`. */
export interface Attributes {
	/** By default "full", because the client redacts nothing. */
	capture?: Level;
	[name: string]: string | number | boolean | undefined;
}

export interface Event {
	aep: string;
	id: string;
	type: string;
	time: string;
	source: string;
	agent: string;
	session?: string;
	epoch?: number;
	seq?: number;
	run?: string;
	subject?: string;
	cause?: string;
	capture?: Level;
	/** The relay does not check it. */
	data?: Record<string, any>;
	[attribute: string]: unknown;
}

export interface AskOptions {
	/** Up to 16 answers to choose from. */
	options?: string[];
	/** Asks for free text. */
	text?: boolean;
	/** The only grants that may answer. */
	from?: string[];
	/** By default "full", because the client redacts nothing. */
	capture?: Exclude<Level, "none">;
	/** By default one hour. */
	timeout?: number;
	/** Withdraws the question. */
	signal?: AbortSignal;
}

/** A member that does not apply is "". */
export interface Answer {
	/** Whether `option` is "allow". */
	allowed: boolean;
	option: string;
	text: string;
	/** The grant that sent the answer, as the relay names it. */
	by: string;
}

/** Runs once for each command, after the earlier handlers. Returning accepts the command, and throwing rejects it. */
export type Handler = (command: Command) => unknown;

export interface Command {
	event: Event;
	/** The grant that sent it, as the relay names it, or "". */
	by: string;
	session: Session;
}

export interface CommandOptions {
	/** The `attention.requested` that this answers. The agent then rejects the answer if it asked something else. */
	question?: Event;
	/** To repeat an `unanswered` command without applying it twice, give both calls the same. */
	id?: string;
	attributes?: Attributes;
	/** By default 10 s. */
	timeout?: number;
}

export interface FollowOptions {
	/** Such as `{ type: "attention.*" }`. */
	filter?: object;
	/** "now" (the default), "start", or the `cursor` of the last item that was handled. */
	cursor?: string;
	/** How long routine events may wait in the relay to share a write. */
	delay?: number;
	/**
	 * Sets each item's `fleet`, and keeps equal IDs in two fleets from counting as repeats.
	 * If the relay is too old for that, the error is "refused" with the reason "unsupported".
	 */
	showFleet?: boolean;
	/** Ends the iteration with the signal's reason. */
	signal?: AbortSignal;
}

/** An event, or the reason why some may be missing here, such as "trimmed". */
export type Item =
	| { event: Event; fleet?: string; gap?: undefined; cursor: string }
	| { event?: undefined; fleet?: undefined; gap: string; cursor: string };

export type ErrorKind =
	| "usage" // a bad argument, address or invitation, or a call after close
	| "unauthorized" // the token is wrong or lacks a right
	| "unreachable"
	| "full" // the queue has no room
	| "refused" // by the relay; a command was not applied
	| "rejected" // by the agent
	| "unanswered" // the command may have been applied
	| "timeout" // nobody answered the question
	| "cancelled"; // the question was stopped or withdrawn

export class SluiceError extends Error {
	constructor(kind: ErrorKind, message: string, reason?: string);
	kind: ErrorKind;
	/** The relay's or the agent's code, such as "no-route", or "". */
	reason: string;
}
