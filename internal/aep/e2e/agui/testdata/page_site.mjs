// Builds the example as the manual does, and deploys it: two workers behind a load balancer.
import { execSync, fork } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import { createInterface } from "node:readline";

/** @type {{root: string, relay: string, devtools: string, bundle: string, server: string, support: string, shots: string}} */
export const options = JSON.parse(process.argv[2]);

/** In milliseconds, for one wait. */
export const patience = 90_000;

/** @param {string} line */
export const say = (line) => console.log(JSON.stringify(line));

// The Go test gives up on a silent script, but each wait has its own limit.
setInterval(say, 10_000, "busy").unref();

/** @param {string} name @returns {(isOn: boolean) => void} */
const switchOf = (name) => (isOn) => isOn ? fs.writeFileSync(`app/${name}`, "") : fs.rmSync(`app/${name}`);

/** Makes replies wait before the word HOLD and after a payment, or lets them go on. */
export const hold = switchOf("hold");

/** Makes the agent fail before it starts, or mends it. */
export const breakAgent = switchOf("broken");

/** @param {string} file @param {string} before @param {string} after */
function edit(file, before, after) {
	const text = fs.readFileSync(file, "utf8");
	if (!text.includes(before)) throw new Error(`${file} lacks ${before}`);
	fs.writeFileSync(file, text.replace(before, after));
}

/** For the prompt `[[1,2],[3]]`, the agent asks for 1 and 2 euros at once, and then for 3. It prints each answer. */
const askInRounds = `if (text.startsWith("[")) {
	for (const { interruptId, payload } of resume ?? []) console.log(interruptId + ": " + payload.approved);
	const rounds = JSON.parse(text);
	const next = rounds[rounds.findIndex(([euros]) => String(euros) === answer?.interruptId) + 1];
	const interrupts = next?.map((euros) => ({ id: String(euros), reason: "confirmation", message: euros + " euros?", metadata: { euros } }));
	yield { type: EventType.RUN_FINISHED, threadId, runId, outcome: interrupts && { type: "interrupt", interrupts } };
	return;
}`;

/** A subagent asks for the refund of 600 euros, and goes on under its ID. */
const clerk = {
	start: 'if (text === "refund 600") yield { type: EventType.SUBAGENT_STARTED, subagentRunId: "clerk", name: "clerk" };',
	suspend: 'if (euros === 600) yield { type: EventType.SUBAGENT_FINISHED, subagentRunId: "clerk", outcome: { type: "suspended", interruptIds: [id] } };',
	finish: 'if (euros === 600) yield { type: EventType.SUBAGENT_FINISHED, subagentRunId: "clerk" };',
};

export function install() {
	const client = "app/node_modules/@sluice-relay/client";
	fs.cpSync(`${options.root}/docs/examples/ag-ui`, "app", { recursive: true });
	fs.mkdirSync(client, { recursive: true });
	execSync(`"${options.root}/.ci/packaging/npm" 0.0.0 . && tar -xzf sluice-relay-client-0.0.0.tgz --strip-components=1 -C ${client}`);
	fs.writeFileSync("app/server.token", `${options.server}\n`);
	edit("app/stand-ins.mjs", "await sleep(50);", 'do await sleep(50); while (delta === " HOLD" && existsSync("hold"));');
	/** @param {string} place @param {string} code */
	const insert = (place, code) => edit("app/stand-ins.mjs", place, `${code} ${place}`);
	insert("import { DatabaseSync }", 'import { existsSync } from "node:fs";');
	insert("yield { type: EventType.RUN_STARTED", 'if (existsSync("broken")) throw new Error("the agent is down");');
	insert("if (answer) {", `${askInRounds} ${clerk.start}`);
	insert("yield { type: EventType.TOOL_CALL_RESULT", `while (existsSync("hold")) await sleep(50); ${clerk.finish}`);
	insert('yield { type: EventType.RUN_FINISHED, threadId, runId, outcome: { type: "interrupt"', clerk.suspend);
	insert("metadata: { euros } };", "expiresAt: euros === 7 ? new Date().toISOString() : undefined,");
	edit("app/server.mjs", "new Threads({", "new Threads({ interruptAfter: 12_000,");
	edit("app/server.mjs", 'process.once("SIGTERM"', 'process.once("disconnect", () => process.exit());\nprocess.once("SIGTERM"');
	say("bundling"); // no timer runs meanwhile
	execSync(`../node_modules/.bin/${options.bundle}`, { cwd: "app", stdio: "pipe" });
}

/** What the workers have printed after their addresses. @type {string[]} */
export const payments = [];

/** @typedef {{url: string, child: import("node:child_process").ChildProcess}} Worker */

/** The first gets each request. @type {Worker[]} */
export const workers = [];

export async function addWorker() {
	const env = { SLUICE_URL: options.relay, PORT: "0", COPILOTKIT_TELEMETRY_DISABLED: "true" };
	const child = fork("server.mjs", { cwd: "app", env, silent: true });
	if (!child.stdout || !child.stderr) throw new Error("the worker has no pipes");
	createInterface(child.stderr).on("line", (line) => /^\S/.test(line) && say(`worker: ${line}`));
	const lines = createInterface(child.stdout);
	const [url] = await once(lines, "line", { signal: AbortSignal.timeout(patience) });
	lines.on("line", (line) => payments.push(line));
	workers.push({ url, child });
}

/** Kills the worker that gets the requests. */
export async function killWorker() {
	const { child } = /** @type {Worker} */ (workers.shift());
	child.kill("SIGKILL");
	await once(child, "exit");
}

export const site = { url: "", isDown: false, failures: 0, cut: () => balancer.closeAllConnections() };

const balancer = http.createServer((request, response) => {
	if (site.isDown) {
		site.failures++;
		response.writeHead(502).end("Bad Gateway");
		return;
	}
	const { method, headers } = request;
	const forwarded = http.request(workers[0].url + request.url, { method, headers, agent: false }, (answer) => {
		response.writeHead(answer.statusCode ?? 502, answer.headers);
		answer.on("error", () => response.destroy()).pipe(response);
	});
	forwarded.on("error", () => response.destroy());
	response.on("close", () => forwarded.destroy());
	request.pipe(forwarded);
});
await once(balancer.listen(0, "127.0.0.1"), "listening");
site.url = `http://127.0.0.1:${/** @type {import("node:net").AddressInfo} */ (balancer.address()).port}`;
