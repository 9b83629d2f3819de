// Runs the example's server. Its model pauses before each word "…" until the parent sends a message,
// so a test can act in the middle of a reply however slow the machine is.
import { spawnSync } from "node:child_process";
import { once } from "node:events";

const { model } = await import(`${process.cwd()}/stand-ins.mjs`);
const doStream = model.doStream;
let permits = 0;
const pauses = new Set([" …"]);
process.on("message", (/** @type {"proceed" | "freeze" | {pauseAt: string}} */ message) => {
	if (message === "proceed") permits++;
	else if (message === "freeze") freeze();
	else pauses.add(message.pauseAt);
});
process.on("disconnect", () => process.exit());

/** Blocks until the parent writes a line. Unlike SIGSTOP, this also ends if the parent dies. */
function freeze() {
	spawnSync("/bin/sh", ["-c", "read line"], { stdio: ["inherit", "ignore", "ignore"] });
}

model.doStream = async (/** @type {{abortSignal: AbortSignal}} */ options) => {
	const { stream } = await doStream(options);
	const paced = new TransformStream({
		async transform(chunk, controller) {
			if (pauses.has(chunk.delta)) {
				while (permits === 0) await once(process, "message", { signal: options.abortSignal });
				permits--;
			}
			controller.enqueue(chunk);
		},
	});
	return { stream: stream.pipeThrough(paced) };
};
await import(`${process.cwd()}/server.mjs`);
