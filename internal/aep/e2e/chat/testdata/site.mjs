// Deploys the example: two workers behind a load balancer, and a network to the relay that can fall silent.
import { execSync, fork } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import net from "node:net";
import { createInterface } from "node:readline";

/** @typedef {[file: string, before: string, after: string]} Edit */

/** In milliseconds, for one wait. */
export const patience = 50_000;

/** Names the next step, or tells the Go test what to do with the relay. @param {string} line */
export const say = (line) => console.log(JSON.stringify(line));

// The Go test gives up on a silent script, but a step has many waits, and each has its own limit.
setInterval(say, 10_000, "busy").unref();

/** @param {net.Server} server */
async function listen(server) {
	await once(server.listen(0, "127.0.0.1"), "listening");
	return `http://127.0.0.1:${/** @type {net.AddressInfo} */ (server.address()).port}`;
}

/**
 * Copies the example, and installs the client's archive in it.
 * @param {{root: string, key: string}} options @param {string} dir @param {Edit[]} edits
 */
export function copyExample({ root, key }, dir, edits) {
	const client = `${dir}/node_modules/@sluice-relay/client`;
	fs.cpSync(`${root}/docs/examples/chat`, dir, { recursive: true });
	fs.mkdirSync(client, { recursive: true });
	execSync(`"${root}/.ci/packaging/npm" 0.0.0 . && tar -xzf sluice-relay-client-0.0.0.tgz --strip-components=1 -C ${client}`);
	fs.writeFileSync(`${dir}/sluice.key`, key);
	for (const [file, before, after] of edits) {
		const text = fs.readFileSync(`${dir}/${file}`, "utf8");
		if (!text.includes(before)) throw new Error(`${file} lacks ${before}`);
		fs.writeFileSync(`${dir}/${file}`, text.replace(before, after));
	}
}

/** Installs the example for Hono, and builds its page. @param {{root: string, key: string, bundle: string}} options @param {string} dir @param {Edit[]} edits */
export function install(options, dir, edits = []) {
	say(`installing ${dir}`); // no timer runs meanwhile
	copyExample(options, dir, edits);
	execSync(`../node_modules/.bin/${options.bundle}`, { cwd: dir, stdio: "pipe" });
}

/** @param {string} relay */
export async function startNetwork(relay) {
	/** @type {net.Socket[]} */
	const sockets = [];
	const url = await listen(net.createServer((near) => {
		const far = net.connect(Number(new URL(relay).port), "127.0.0.1");
		for (const [from, to] of [[near, far], [far, near]]) {
			from.on("error", () => to.destroy());
			from.pipe(to);
			sockets.push(from);
		}
	}));
	/** Stops the open connections without closing them; new ones work. Returns a function that closes the old ones. */
	function silence() {
		const silent = sockets.splice(0);
		for (const socket of silent) socket.unpipe();
		return () => silent.forEach((socket) => socket.destroy());
	}
	return { url, silence };
}

/** @typedef {Awaited<ReturnType<typeof startWorker>>} Worker */

/** @param {string} dir @param {string} relay @param {string[]} payments Gets what the worker prints after its address. */
async function startWorker(dir, relay, payments) {
	const child = fork("../paced.mjs", { cwd: dir, env: { SLUICE_URL: relay, PORT: "0" }, silent: true });
	if (!child.stdout || !child.stderr) throw new Error("the worker has no pipes");
	createInterface(child.stderr).on("line", (line) => /^\S/.test(line) && say(`worker: ${line}`));
	const lines = createInterface(child.stdout);
	const [url] = await once(lines, "line", { signal: AbortSignal.timeout(patience) });
	lines.on("line", (line) => payments.push(line));
	return { url, child };
}

/** The load balancer. Each prompt goes to a worker that did not take the one before, if there is one. */
export class Site {
	url = "";
	/** While this is set, every request gets the status 502. */
	isDown = false;
	/** The number of requests that got it. */
	failures = 0;
	/** @type {string[]} */
	payments = [];
	/** @type {Worker[]} The first gets the next request, and the last has the latest reply. */
	#workers = [];
	#dir;
	#relay;

	/** @param {string} dir Where the example is installed. @param {string} relay */
	constructor(dir, relay) {
		this.#dir = dir;
		this.#relay = relay;
	}

	async start() {
		await Promise.all([this.addWorker(), this.addWorker()]);
		this.url = await listen(http.createServer((request, response) => this.#forward(request, response)));
		return this;
	}

	async addWorker() {
		const worker = await startWorker(this.#dir, this.#relay, this.payments);
		this.#workers.unshift(worker);
	}

	/** Lets the latest reply pass one pause. */
	proceed() {
		this.#workers.at(-1)?.child.send("proceed");
	}

	/** Makes the latest reply pause before another word too. @param {string} word */
	pauseAt(word) {
		this.#workers.at(-1)?.child.send({ pauseAt: word });
	}

	/** A worker's own address, which works while the site is down. */
	get nextWorker() {
		return this.#workers[0].url;
	}

	/** Takes the worker of the latest reply out of service, and sends it a signal. @param {NodeJS.Signals} signal */
	remove(signal) {
		const worker = /** @type {Worker} */ (this.#workers.pop());
		worker.child.kill(signal);
		return worker;
	}

	/** Like `remove`, but the worker only stands still until `thaw`. Its sockets stay open, as when a machine vanishes. */
	freeze() {
		const worker = /** @type {Worker} */ (this.#workers.pop());
		worker.child.send("freeze");
		return { ...worker, thaw: () => worker.child.stdin?.write("\n") };
	}

	/** @param {http.IncomingMessage} request @param {http.ServerResponse} response */
	#forward(request, response) {
		const { method, headers } = request;
		const [worker] = this.#workers;
		if (this.isDown || !worker) {
			this.failures++;
			response.writeHead(502).end("Bad Gateway");
			return;
		}
		const forwarded = http.request(worker.url + request.url, { method, headers, agent: false }, (answer) => {
			if (method === "POST" && answer.statusCode === 200) this.#workers = [...this.#workers.filter((other) => other !== worker), worker];
			response.writeHead(answer.statusCode ?? 502, answer.headers);
			answer.pipe(response);
		});
		forwarded.on("error", () => response.destroy());
		request.pipe(forwarded);
	}
}
