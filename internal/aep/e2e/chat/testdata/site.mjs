// Deploys the example: two servers behind a load balancer, and a network to the relay that can fall silent.
import { execSync, fork } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import net from "node:net";
import { createInterface } from "node:readline";

/** @param {net.Server} server */
async function listen(server) {
	await once(server.listen(0, "127.0.0.1"), "listening");
	return `http://127.0.0.1:${/** @type {net.AddressInfo} */ (server.address()).port}`;
}

/** @param {{root: string, key: string, bundle: string}} options */
export function install({ root, key, bundle }) {
	fs.cpSync(`${root}/docs/examples/chat`, "app", { recursive: true });
	fs.cpSync(`${root}/engine/client/js`, "app/node_modules/@sluice-relay/client", { recursive: true });
	fs.writeFileSync("app/sluice.key", key);
	execSync(`../node_modules/.bin/${bundle}`, { cwd: "app", stdio: "pipe" });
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

/** @param {string} relay @param {string[]} payments Gets what the server prints after its address. */
async function startServer(relay, payments) {
	const child = fork("../paced.mjs", { cwd: "app", env: { SLUICE_URL: relay, PORT: "0" }, silent: true });
	if (!child.stdout || !child.stderr) throw new Error("the server has no pipes");
	createInterface(child.stderr).on("line", (line) => console.log(JSON.stringify(`server: ${line}`)));
	const lines = createInterface(child.stdout);
	const [url] = await once(lines, "line");
	lines.on("line", (line) => payments.push(line));
	return { url, child };
}

/** Each prompt goes to the server that did not take the one before. @param {string} relay */
export async function startSite(relay) {
	/** @type {string[]} */
	const payments = [];
	let [current, other] = await Promise.all([startServer(relay, payments), startServer(relay, payments)]);
	const url = await listen(http.createServer((request, response) => {
		const { method, headers } = request;
		const forwarded = http.request(other.url + request.url, { method, headers, agent: false }, (answer) => {
			if (method === "POST" && answer.statusCode === 200) [current, other] = [other, current];
			response.writeHead(answer.statusCode ?? 502, answer.headers);
			answer.pipe(response);
		});
		forwarded.on("error", () => response.destroy());
		request.pipe(forwarded);
	}));
	return {
		url,
		payments,
		/** Lets the latest reply pass one pause. */
		proceed: () => current.child.send("proceed"),
		/** Kills the server of the latest reply. */
		crash() {
			current.child.kill("SIGKILL");
			current = other;
		},
	};
}
