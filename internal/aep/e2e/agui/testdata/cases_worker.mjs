// One process of an application. It serves the same threads to plain AG-UI pages and, if asked, to CopilotKit's.
import http from "node:http";
import { DatabaseSync } from "node:sqlite";
import { HttpAgent } from "@ag-ui/client";
import { getRequestListener } from "@hono/node-server";
import { Threads } from "@sluice-relay/client/ag-ui";

const { agents, hasCopilotKit, hasStaff = true, ...options } = JSON.parse(process.argv[2]);
const example = `${import.meta.dirname}/example`;
const { respond } = await import(`${example}/route.mjs`);

const db = new DatabaseSync("app.db", { timeout: 60_000 });
db.exec("PRAGMA synchronous = OFF");

/** @param {string} id */
const load = (id) => JSON.parse(String(db.prepare("SELECT json FROM threads WHERE id = ?").get(id)?.json ?? null));

/** @param {string} id @param {(thread: any) => unknown} change */
function update(id, change) {
	db.exec("BEGIN IMMEDIATE");
	try {
		db.prepare("INSERT OR REPLACE INTO threads VALUES (?, ?)").run(id, JSON.stringify(change(load(id))));
	} finally {
		db.exec("COMMIT");
	}
}

const threads = new Threads({ token: "token-of-the-server", agent: "chat", load, update, ...options });

/** Staff decide large refunds. All other interrupts go to the user's page. @param {any[]} interrupts @param {any} turn */
async function answer([{ id, message, toolCallId, metadata }], { ask }) {
	const euros = metadata?.euros ?? metadata?.mastra?.args.euros ?? 0;
	if (euros <= 100) return undefined;
	const { allowed } = await ask(message, { from: ["support"], addressed: true, toolCallId });
	return [{ interruptId: id, status: "resolved", payload: { approved: allowed } }];
}

/** A stand-in for a login. @param {Request} request */
const userOf = (request) => request.headers.get("user");

/** @type {Record<string, http.RequestListener>} by the path's first part */
const routes = {
	plain: getRequestListener((request) => {
		const name = new URL(request.url).pathname.split("/")[2];
		const lenient = name === "lenient" && { allowEditedArgs: true, keepRawEvents: true };
		return respond(threads, request, { owner: userOf(request), agent: new HttpAgent({ url: agents[name] ?? agents.default }), answer: hasStaff ? answer : undefined, ...lenient });
	}, { overrideGlobalObjects: false }),
};

if (hasCopilotKit) {
	const runtime = "@copilotkit/runtime/v2"; // only the slow cases install it
	const { CopilotRuntime } = await import(runtime);
	const { createCopilotNodeListener } = await import(`${runtime}/node`);
	const { SluiceRunner } = await import(`${example}/runner.mjs`);
	for (const [path, runner] of [["copilotkit", new SluiceRunner(threads, { answer })], ["stock", undefined]]) {
		const copies = Object.fromEntries(Object.entries(agents).map(([name, url]) => [name, new HttpAgent({ url })]));
		const identifyUser = (/** @type {Request} */ request) => ({ id: userOf(request), name: "A user" });
		routes[path] = createCopilotNodeListener({ runtime: new CopilotRuntime({ agents: copies, identifyUser, runner }), basePath: `/${path}` });
	}
}

// CopilotKit's streams keep their connections all the same. If the server closed one, a busy tab could just be posting on it.
const server = http.createServer({ keepAliveTimeout: 0 }, (request, response) => {
	response.shouldKeepAlive = false; // an idle connection would delay a deploy
	routes[String(request.url).split("/")[1]](request, response);
}).listen(0, "127.0.0.1", () => process.send?.(server.address()));

process.once("disconnect", () => process.exit());
process.once("SIGTERM", async () => {
	const closing = [new Promise((resolve) => server.close(resolve)), threads.close({ wait: 120_000 })];
	process.send?.("draining");
	await Promise.all(closing);
	process.exit();
});
