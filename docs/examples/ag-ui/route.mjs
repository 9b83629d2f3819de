// The route for a page without CopilotKit. thread-agent.mjs is its client.
import { RunAgentInputSchema } from "@ag-ui/core/schemas";

/** @import { RunRequest, Threads } from "@sluice-relay/client/ag-ui" */

const maxPostBytes = 4 * 1024 * 1024;
const keepAliveMs = 15_000; // proxies often close a response that is silent for a minute
const TargetSchema = RunAgentInputSchema.pick({ threadId: true, runId: true }).partial({ runId: true });

/** Returns the response that refuses a post, or nothing to admit it. @param {Request} request */
export function checkPost({ headers }) {
	// Another site cannot make a browser post JSON here.
	if (!headers.get("content-type")?.startsWith("application/json")) return new Response("Post JSON.", { status: 415 });
	const bytes = Number(headers.get("content-length") ?? Infinity);
	return bytes <= maxPostBytes ? undefined : new Response("The post is too large.", { status: 413 });
}

/**
 * Stops or joins a thread if the path ends with /stop or /connect. Any other post starts a run.
 * @param {Threads} threads @param {Request} request @param {Omit<RunRequest, "input" | "signal">} options
 */
export async function respond(threads, request, options) {
	const refusal = checkPost(request);
	if (refusal) return refusal;
	const body = await request.json().catch(() => null);
	const action = new URL(request.url).pathname.split("/").at(-1);
	const { owner } = options;

	if (action === "stop" || action === "connect") {
		const { data: target } = TargetSchema.safeParse(body);
		if (!target) return new Response("The post names no thread.", { status: 400 });
		if (action === "stop") return Response.json(await threads.stop({ ...target, owner }));
		return stream((signal) => threads.connect({ owner, threadId: target.threadId, signal }));
	}
	const { data: input } = RunAgentInputSchema.safeParse(body);
	if (!input) return new Response("The post is not the input of a run.", { status: 400 });
	return stream((signal) => threads.run({ ...options, input, signal }));
}

/** @param {(signal: AbortSignal) => AsyncIterable<object>} read */
function stream(read) {
	const reader = new AbortController();
	const events = read(reader.signal)[Symbol.asyncIterator]();
	const body = new ReadableStream({
		async pull(page) {
			const keepAlive = setInterval(() => page.enqueue(":\n\n"), keepAliveMs);
			const stop = () => clearInterval(keepAlive);
			reader.signal.onabort = stop;
			const { done, value } = await events.next().finally(stop);
			if (done) page.close();
			else page.enqueue(`data: ${JSON.stringify(value)}\n\n`);
		},
		async cancel() {
			reader.abort();
			await events.return?.();
		},
	});
	const headers = { "content-type": "text/event-stream", "cache-control": "no-cache, no-transform" };
	return new Response(body.pipeThrough(new TextEncoderStream()), { headers });
}
