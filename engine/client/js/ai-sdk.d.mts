// The page's half of a chat with Vercel's AI SDK. It is tested with version 7 of `ai`, and imports only its types.
// All durations are in milliseconds.
import type { ChatTransport, FileUIPart, HttpChatTransportInitOptions, UIMessage, UIMessageChunk } from "ai";
import type { Client, Event } from "./client.mjs";

/** `api`, `headers`, `body`, `credentials`, `fetch` and `prepareSendMessagesRequest` work as in the SDK's own transport. */
export interface TransportOptions<M extends UIMessage = UIMessage> extends Omit<HttpChatTransportInitOptions<M>, "prepareReconnectToStreamRequest"> {
	/** Its token must be able to observe and control the session. One client serves all of a page's chats. */
	sluice: Client;
	/** The name that your server gives the chat's session. */
	session: string;
	/** How soon a reply counts as interrupted if its worker is silent while the relay answers. By default 30 s, and at least 2 s. Give the server the same. */
	interruptAfter?: number;
}

/**
 * A prompt that could not be posted, or that your server has refused with a status from 400 to 499, or with 503.
 * After any other failure but an abort, a prompt is refused if the transcript still lacks it 10 s later.
 */
export interface Refusal {
	/** If there was a response, it has its text and its `statusCode`. */
	error: Error;
	/** What the user has sent. After a request to regenerate, both are empty. */
	text: string;
	files: FileUIPart[];
}

export interface WatchOptions {
	/** Ends the watch, and this tab's reading of replies. The replies go on. */
	signal?: AbortSignal;
	/**
	 * Must load the transcript from your server, show it, and then call `resumeStream` without waiting for that.
	 * It is called at once, and whenever this tab may be behind. If it fails, it is called again.
	 * With `repeatable`, it must return the transcript. `onRefusal` needs that too, to get a prompt that was lost on its way.
	 */
	onChange: () => void | UIMessage[] | Promise<void | UIMessage[]>;
	/** Gets the open questions, oldest first, whenever they change. */
	onQuestions?: (questions: Event[]) => void;
	/**
	 * Gets a refused prompt, and `undefined` when the next one is sent. Show its error, and put its text back into the input:
	 * the transcript is loaded again without that prompt, and the SDK forgets its own error when it resumes.
	 */
	onRefusal?: (refusal: Refusal | undefined) => void;
	/**
	 * The page's tools that are safe to repeat, by name. Each takes a call's input, and returns its output.
	 * This tab runs them for calls that a finished reply has left open, as when no tab was reading. It needs `addToolOutput`.
	 */
	repeatable?: Record<string, (input: any) => unknown>;
	/** The function of that name from `useChat`. It gets the results of `repeatable`. */
	addToolOutput?: (result: any) => unknown;
	/** Gets each failure of `onChange` or of the relay, before the retry. By default they go to `console.warn`. */
	onProblem?: (error: unknown) => void;
}

/** Serves one chat: it posts to your server, and reads the replies from the relay. Creating it opens no connection. */
export class SluiceTransport<M extends UIMessage = UIMessage> implements ChatTransport<M> {
	constructor(options: TransportOptions<M>);
	/** Keeps this tab current, through any outage. It resolves when the signal aborts or the client is closed. */
	watch(options: WatchOptions): Promise<void>;
	/**
	 * Stops the reply that this tab shows, for all tabs, and never a later one. If that reply has ended, it does nothing.
	 * The SDK's own `stop` only keeps one tab from reading.
	 */
	stop(): Promise<void>;
	/** Answers one of the open questions, such as with "allow" or "deny". It rejects if the worker does not accept the answer. To allow a question with `fields`, send its `values` with the client's `command`. */
	answer(question: Event, option: string): Promise<void>;

	// The SDK uses the rest.
	readonly resumeStreamIsReplay: true;
	sendMessages(request: Parameters<ChatTransport<M>["sendMessages"]>[0]): Promise<ReadableStream<UIMessageChunk>>;
	reconnectToStream(request: Parameters<ChatTransport<M>["reconnectToStream"]>[0]): Promise<ReadableStream<UIMessageChunk> | null>;
}
