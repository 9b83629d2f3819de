// A worker. It serves the same threads to CopilotKit's page and to other AG-UI pages.
import { readFileSync } from "node:fs";
import { CopilotRuntime, createCopilotRuntimeHandler } from "@copilotkit/runtime/v2";
import { serve } from "@hono/node-server";
import { serveStatic } from "@hono/node-server/serve-static";
import { Threads } from "@sluice-relay/client/ag-ui";
import { Hono } from "hono";
import { needsStaff, questionOf } from "./approvals.mjs";
import { checkPost, respond } from "./route.mjs";
import { SluiceRunner } from "./runner.mjs";
import { agentFor, guard, load, update, userOf } from "./stand-ins.mjs";

const url = process.env.SLUICE_URL ?? "http://127.0.0.1:8787";
const token = () => readFileSync("server.token", "utf8").trim();
const threads = new Threads({ url, token, agent: "chat", load, update, publishPrompts: true });

/** @type {import("@sluice-relay/client/ag-ui").Answerer} */
const answer = async (interrupts, { ask, messages }) => {
	if (!interrupts.some(({ metadata }) => needsStaff(metadata?.euros))) return undefined; // the user decides
	return Promise.all(interrupts.map(async (interrupt) => {
		const { id, toolCallId } = interrupt;
		const { allowed } = await ask(questionOf(interrupt, messages), { from: ["support"], addressed: true, toolCallId });
		return { interruptId: id, status: "resolved", payload: { approved: allowed } };
	}));
};

const runtime = new CopilotRuntime({
	agents: ({ request }) => ({ default: agentFor(userOf(request.headers)) }),
	identifyUser: ({ headers }) => ({ id: userOf(headers), name: userOf(headers) }),
	runner: new SluiceRunner(threads, { answer }),
});
const copilotKit = createCopilotRuntimeHandler({ runtime, basePath: "/copilotkit", hooks: {
	// "suggest" calls the agent without the runner, with any thread and any approval.
	onBeforeHandler({ route }) {
		if (!["info", "agent/run", "agent/connect", "agent/stop"].includes(route.method)) throw new Response("Not found.", { status: 404 });
	},
} });

const app = new Hono();
app.use(async (c, next) => guard(c.req.raw) ?? next());
app.get("/copilotkit/*", (c) => copilotKit(c.req.raw));
app.post("/copilotkit/*", (c) => checkPost(c.req.raw) ?? copilotKit(c.req.raw));
app.post("/agent/:action?", (c) => {
	const owner = userOf(c.req.raw.headers);
	return respond(threads, c.req.raw, { owner, agent: agentFor(owner), answer });
});

app.use(serveStatic({ root: "public" }));
const address = { hostname: "127.0.0.1", port: Number(process.env.PORT ?? 3000) };
const server = serve({ fetch: app.fetch, ...address }, ({ port }) => console.log(`http://127.0.0.1:${port}`));

process.once("SIGTERM", async () => {
	server.close();
	await threads.close();
	process.exit();
});
