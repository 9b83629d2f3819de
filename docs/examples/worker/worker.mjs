// Takes one job as far as it can go: node worker.mjs ID [PROMPT]. With a prompt, it creates the job first.

import { connect, SluiceError } from "@sluice-relay/client";
import { advance } from "./agent.mjs";
import { Fatal, Jobs } from "./jobs.mjs";
import { withdraw } from "./once.mjs";
import { agent, ownFleet } from "./relay.mjs";

/** @import { Session } from "@sluice-relay/client" */

/** With a sweep each hour, a job that keeps failing ends after four days. */
const maxFailures = 100;

const [id, prompt = ""] = process.argv.slice(2);
if (!id) throw new Error("usage: node worker.mjs ID [PROMPT]");
const jobs = new Jobs(await ownFleet());
if (prompt) jobs.create(id, prompt);
using job = jobs.lock(id);
await using sluice = connect({ agent }); // closes before the lock is released
const { progress } = job;

if (!job.isClosed) {
	const session = sluice.session(id, { attributes: { sluiceproject: "shop", team: "billing" } });
	session.emit("session.started"); // ends the run of a killed worker, and under the lock no other is alive
	progress.outcome ??= await attempt(session);
	job.save();
	if (progress.outcome !== undefined) await close(session);
}
console.log(`${id}: ${progress.outcome ?? "pending"}`);
for (const { key, isPaid } of Object.values(progress.payments)) {
	if (!isPaid) console.log(`${id}: check the payment ${key} by hand`);
}

/** Returns the job's outcome, or nothing if it waits. It throws if a retry may help. @param {Session} session */
async function attempt(session) {
	try {
		return await session.run(prompt, (run) => advance({ job, session, run }));
	} catch (error) {
		if (error instanceof SluiceError && error.kind === "cancelled") return "stopped";
		if (error instanceof SluiceError && error.reason === "expired") return "expired";
		if (error instanceof SluiceError && error.kind === "pending") {
			progress.failures = 0;
			return undefined;
		}
		if (error instanceof Fatal || ++progress.failures >= maxFailures) return `failed: ${error instanceof Error ? error.message : error}`;
		job.save();
		throw error;
	}
}

/** Until this has succeeded, the sweep retries it. @param {Session} session */
async function close(session) {
	for (const { key, answer } of Object.values(progress.questions)) {
		if (!answer) await withdraw(session, key);
	}
	if (!progress.outcome?.startsWith("failed: ")) session.emit("session.ended"); // a failure stays on the board
	await sluice.flush();
	job.isClosed = true;
	job.save();
}
