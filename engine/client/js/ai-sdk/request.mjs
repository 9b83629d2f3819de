// Posts what the SDK's own transport posts (R4310).

/** @import { TransportOptions } from "../ai-sdk.mjs" */
/** @import { ChatTransport } from "ai" */

/** @template T @param {T | PromiseLike<T> | (() => T | PromiseLike<T>)} value @returns {Promise<T>} */
const resolve = async (value) => value instanceof Function ? value() : value;

/** Returns headers with names in lower case, and without those that have no value. @param {HeadersInit | undefined} given @returns {Record<string, string>} */
function plainHeaders(given = {}) {
	const entries = given instanceof Headers || Array.isArray(given) ? [...given] : Object.entries(given);
	return Object.fromEntries(entries.filter(([, value]) => (value ?? null) !== null).map(([name, value]) => [name.toLowerCase(), value]));
}

/** Returns the function that posts. Until it is called, nothing is sent. @param {TransportOptions<any>} options @param {Parameters<ChatTransport<any>["sendMessages"]>[0]} request */
export async function preparePost(options, { chatId: id, messages, trigger, messageId, metadata, ...request }) {
	const { api = "/api/chat", fetch = globalThis.fetch } = options;
	const body = { ...await resolve(options.body), ...request.body };
	const headers = { ...plainHeaders(await resolve(options.headers)), ...plainHeaders(request.headers) };
	const credentials = await resolve(options.credentials);
	const prepared = await options.prepareSendMessagesRequest?.({ api, id, messages, body, headers, credentials, requestMetadata: metadata, trigger, messageId });
	const init = {
		method: "POST",
		headers: { "content-type": "application/json", ...plainHeaders(prepared?.headers ?? headers) },
		body: JSON.stringify(prepared?.body ?? { ...body, id, messages, trigger, messageId }),
		credentials: prepared?.credentials ?? credentials,
	};
	return () => fetch(prepared?.api ?? api, init);
}

/** Returns the run that a post has started, or throws an error with the response's text and `statusCode`. @param {Response} response @returns {Promise<string>} */
export async function runOf(response) {
	const text = await response.text();
	if (!response.ok) throw Object.assign(new Error(text || `The server answers with the status ${response.status}.`), { statusCode: response.status });
	const run = await new Response(text).json().then((body) => body?.run, () => undefined);
	if (typeof run !== "string") throw new Error("The server's response names no run. It must send what Chats.start returns.");
	return run;
}
