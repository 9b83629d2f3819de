// The cases with the core of CopilotKit's components as the front end, or with Mastra as the agent.
import assert from "node:assert/strict";
import { z } from "zod";
import { logOf, proceed, scripted } from "./cases_agent.mjs";
import { drive, inThreads, plain, questionOf, relay, textOf, until, whole, Worker } from "./cases_rig.mjs";
import { casesOf } from "./cases_stack.mjs";

// The rig turns their telemetry off, so it must be loaded first.
const { CopilotKitCore } = await import("@copilotkit/core");
const { mastra } = await import("./cases_mastra.mjs");
globalThis.window ??= { location: new URL(relay) }; // CopilotKit's core connects only in a page

/** @type {import("./cases_rig.mjs").OpenTab} */
async function copilot(worker, threadId, { user = "alice", name = "default", path = "copilotkit", tools } = {}) {
	const runtimeUrl = `${worker.url}/${path}`;
	const core = new CopilotKitCore({ runtimeUrl, runtimeTransport: "rest", headers: { user }, tools });
	await until(() => core.getAgent(name));
	const agent = Object.assign(core.getAgent(name), { threadId });
	return drive(agent, {
		go: (parameters) => core.runAgent({ agent, ...parameters }),
		join: () => core.connectAgent({ agent }),
		// This is the request of abortRun, which does not wait for it.
		stop: () => fetch(`${runtimeUrl}/agent/${name}/stop/${threadId}`, { method: "POST", headers: { user } }),
	});
}

const agents = { default: scripted, mastra };
const settings = { agents, hasCopilotKit: true };
const workers = await Promise.all([Worker.start(settings), Worker.start(settings)]);
const [one, two] = workers;
const withMastra = { name: "mastra", workers };
const stacks = [
	casesOf({ label: "CopilotKit", front: copilot, workers, settings }),
	casesOf({ label: "Mastra, plain", front: plain, settings: { agents }, ...withMastra }),
	casesOf({ label: "Mastra, CopilotKit", front: copilot, settings, ...withMastra }),
];

export const together = Object.assign({}, ...stacks.map((stack) => stack.together), stacks[0].ofFront, inThreads({
	async "CopilotKit posts the result of a tool in the page at once, and it counts once for two tabs"(id) {
		const page = await copilot(one, id, { tools: [{ name: "timeZone", parameters: z.object({}), handler: async () => "UTC" }] });
		await page.send("zone");
		assert.equal(textOf(page), "re: UTC");
		const late = plain(two, id);
		late.setMessages([...page.messages.slice(0, 2), { ...page.messages[2], id: "another" }]);
		await late.go();
		assert.equal(logOf(id).inputs.length, 2);
	},

	async "with Mastra, two threads with one posted runId keep their own calls"(id) {
		const [small, large] = [id, `${id}-large`].map((threadId) => plain(one, threadId, { name: "mastra" }));
		small.addMessage({ id: "u", role: "user", content: "refund 5" });
		await small.go({ runId: id });
		large.addMessage({ id: "u", role: "user", content: "refund 500" });
		const done = large.go({ runId: id });
		await questionOf(large.threadId);
		await small.approve();
		await large.stop();
		await done;
		assert.deepEqual([logOf(id).refunds, logOf(large.threadId).refunds], [1, 0]);
	},

	async "for comparison, CopilotKit's own runner neither joins nor stops on another worker, and repeats an approval"(id) {
		const stock = { path: "stock" };
		const first = await (await copilot(one, id, stock)).startSlow();
		const second = await (await copilot(two, id, stock)).open();
		await second.stop();
		proceed(id);
		await first.done;
		assert.deepEqual([second.messages, textOf(first)], [[], whole]);
		await first.send("refund 5");
		const same = await (await copilot(one, id, stock)).open();
		for (const page of [first, same]) await page.approve();
		assert.equal(logOf(id).refunds, 2);
	},
}));

export const alone = Object.assign({}, ...stacks.map((stack) => stack.alone));
