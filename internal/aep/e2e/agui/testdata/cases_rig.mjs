// An application: workers in their own processes with a shared database, and tabs with AG-UI's own client.
import { fork } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@sluice-relay/client";
import { halves, scripted } from "./cases_agent.mjs";

/** @typedef {{user?: string, name?: string, path?: string, tools?: object[]}} TabOptions */
/** @typedef {(worker: Worker, threadId: string, options?: TabOptions) => any} OpenTab */

export const options = JSON.parse(process.argv[2]);
export const relay = `http://${options.relay}`;
export const staff = connect({ url: relay, token: "token-of-support", onProblem() {} });
export const firstHalf = halves[0].join("");
export const whole = halves.flat().join("");

/** For the workers of a case that waits until one is taken for dead. */
export const impatient = { interruptAfter: 6000 };

const silent = { DO_NOT_TRACK: "1", COPILOTKIT_TELEMETRY_DISABLED: "true", MASTRA_TELEMETRY_DISABLED: "1" };
Object.assign(process.env, silent);
console.error = () => {}; // AG-UI's client logs each failure that it also reports

const example = `${import.meta.dirname}/example`;
fs.cpSync(`${options.root}/docs/examples/ag-ui`, example, { recursive: true, filter: (path) => !path.endsWith("package.json") });
const { ThreadAgent } = await import(`${example}/thread-agent.mjs`);

const db = new DatabaseSync("app.db", { timeout: 60_000 });
db.exec("PRAGMA journal_mode = WAL; CREATE TABLE threads (id PRIMARY KEY, json)");

/** Returns a thread's saved text, or "". @param {string} id */
export const savedOf = (id) => String(db.prepare("SELECT json FROM threads WHERE id = ?").get(id)?.json ?? "");

/** @param {string} id @param {object} thread */
export const save = (id, thread) => db.prepare("INSERT INTO threads VALUES (?, ?)").run(id, JSON.stringify(thread));

/** @param {() => unknown} condition */
export async function until(condition) {
	for (const start = performance.now(); !await condition(); await sleep(20)) {
		if (performance.now() - start > 90_000) throw new Error(`never true: ${condition}`);
	}
}

export class Worker {
	url = "";

	/** @param {object} [settings] for Threads, and `agents`, `hasCopilotKit` and `hasStaff` */
	static async start(settings) {
		const worker = new Worker({ url: relay, agents: { default: scripted }, publishPrompts: true, interruptAfter: 60_000, ...settings });
		let errors = "";
		worker.child.stderr?.on("data", (data) => { errors += data; });
		const [{ port }] = await Promise.race([once(worker.child, "message"), worker.exited.then(() => Promise.reject(new Error(errors)))]);
		worker.url = `http://127.0.0.1:${port}`;
		return worker;
	}

	/** @param {object} settings */
	constructor(settings) {
		this.child = fork("cases_worker.mjs", [JSON.stringify(settings)], { env: silent, stdio: ["ignore", "ignore", "pipe", "ipc"] });
		this.exited = once(this.child, "close");
	}

	async kill() {
		this.child.kill("SIGKILL");
		await this.exited;
	}

	/** Resolves when the worker has begun to drain. */
	async drain() {
		this.child.kill("SIGTERM");
		await once(this.child, "message");
	}
}

/** Kills the relay while something happens. @param {() => unknown} meanwhile */
export async function withoutRelay(meanwhile) {
	const isUp = () => fetch(`${relay}/readyz`).then(({ ok }) => ok, () => false);
	console.log('"kill"');
	await until(async () => !await isUp());
	await meanwhile();
	console.log('"start"');
	await until(isUp);
}

/** @param {string} session @returns {Promise<any>} */
export const rowOf = async (session) => (await staff.sessions({ filter: { session } })).sessions[0];

/** Waits for a session's open question. @param {string} session */
export async function questionOf(session) {
	await until(async () => (await rowOf(session))?.questions?.length);
	return (await rowOf(session)).questions[0];
}

/** Returns a session's events up to the end of a number of runs. @param {string} session @param {number} runs */
export async function eventsOf(session, runs) {
	/** @type {any[]} */
	const events = [];
	for await (const { event } of staff.follow({ filter: { session }, cursor: "start", delay: 0 })) {
		if (event) events.push(event);
		if (event && /^run\.(finished|failed|cancelled)$/.test(event.type) && --runs === 0) break;
	}
	return events;
}

/** Returns the last reply. @param {{messages: any[]}} page @returns {string} */
export const textOf = ({ messages }) => messages.findLast(({ role, content }) => role === "assistant" && content)?.content ?? "";

/** @param {{messages: any[]}} page @param {string} [role] */
export const linesOf = ({ messages }, role) => messages.filter((message) => message.role === (role ?? message.role)).map(({ content }) => content);

/** @param {{id: string}} interrupt */
export const approval = ({ id }) => ({ resume: [{ interruptId: id, status: "resolved", payload: { approved: true } }] });

/**
 * Gives a front end's agent `events`, which lists what has passed its verifier, and a user's actions.
 * @param {any} page @param {{go: (parameters?: object) => Promise<unknown>, join: () => Promise<unknown>, stop: () => Promise<unknown>}} calls
 */
export function drive(page, { go, join, stop }) {
	/** Resolves in mid-reply. `done` resolves at the reply's end. @param {Promise<unknown>} reading */
	async function halfway(reading) {
		page.done = reading.catch((error) => error);
		await until(() => textOf(page) === firstHalf);
		return page;
	}
	page.subscribe({ onEvent: (/** @type {any} */ { event }) => void page.events.push(event) });
	return Object.assign(page, {
		events: [],
		go,
		stop,
		/** @param {string} content */
		send(content) {
			page.addMessage({ id: crypto.randomUUID(), role: "user", content });
			return go();
		},
		open: () => join().then(() => page),
		startSlow: () => halfway(page.send(`slow ${page.threadId}`)),
		joinSlow: () => halfway(join()),
		/** As CopilotKit's useInterrupt does, it posts the answer as the call's result too. @param {object} payload */
		answer(payload) {
			const [{ id, reason, toolCallId }] = page.pendingInterrupts;
			if (reason === "tool_call") page.addMessage({ id: crypto.randomUUID(), role: "tool", toolCallId, content: JSON.stringify(payload) });
			return go({ resume: [{ interruptId: id, status: "resolved", payload }] });
		},
		approve: () => page.answer({ approved: true }),
		leave: () => page.abortController.abort(),
	});
}

/** Opens a tab of a page without CopilotKit. @type {OpenTab} */
export function plain(worker, threadId, { user = "alice", name = "default" } = {}) {
	const page = new ThreadAgent({ url: `${worker.url}/plain/${name}`, threadId, headers: { user } });
	return drive(page, { go: (parameters) => page.runAgent(parameters), join: () => page.connectAgent(), stop: () => page.post("stop") });
}

/** Gives each case a new thread's ID. @param {Record<string, (id: string) => Promise<void>>} cases */
export function inThreads(cases, label = "") {
	return Object.fromEntries(Object.entries(cases).map(([name, test]) => [label + name, () => test(crypto.randomUUID())]));
}
