// Runs the example's server. Its model pauses before each word "…" until the parent sends a message,
// so a test can act in the middle of a reply however slow the machine is.
import { once } from "node:events";

const { model } = await import(`${process.cwd()}/stand-ins.mjs`);
const doStream = model.doStream;
let permits = 0;
process.on("message", () => permits++);
process.on("disconnect", () => process.exit());

model.doStream = async (/** @type {{abortSignal: AbortSignal}} */ options) => {
	const { stream } = await doStream(options);
	const pauses = new TransformStream({
		async transform(chunk, controller) {
			if (chunk.delta === " …") {
				if (permits === 0) await once(process, "message", { signal: options.abortSignal });
				permits--;
			}
			controller.enqueue(chunk);
		},
	});
	return { stream: stream.pipeThrough(pauses) };
};
await import(`${process.cwd()}/server.mjs`);
