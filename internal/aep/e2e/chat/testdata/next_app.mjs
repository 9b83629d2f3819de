// Installs, builds and serves the example with Next.js.
import { execFile, execSync, fork } from "node:child_process";
import fs from "node:fs";
import { createInterface } from "node:readline";
import { promisify } from "node:util";
import { copyExample, say } from "./site.mjs";
import { eventually, options } from "./user.mjs";

/** @typedef {{payments: string[], child: import("node:child_process").ChildProcess, terminate: () => Promise<void>}} Server */

const cwd = "app";
const next = "node_modules/next/dist/bin/next";
const env = { PATH: process.env.PATH, HOME: process.cwd(), NEXT_TELEMETRY_DISABLED: "1", NO_COLOR: "1", SLUICE_URL: options.relay };
/** The model waits before the word "…" while the file `pause` exists, so a test can act in the middle of a reply. */
const pacing = `new TransformStream({
	async transform(chunk, controller) {
		while (chunk.delta === " …" && existsSync("pause")) await new Promise((resolve) => setTimeout(resolve, 50));
		controller.enqueue(chunk);
	},
})`;

export const pause = () => fs.writeFileSync(`${cwd}/pause`, "");
export const proceed = () => fs.rmSync(`${cwd}/pause`);

export function install() {
	fs.mkdirSync(cwd);
	// Turbopack follows no symbolic link out of a project. Hard links are quick, but only work within one file system.
	const modules = fs.realpathSync("node_modules");
	execSync(`cp -RPl "${modules}" . || { rm -rf node_modules && cp -RP "${modules}" .; }`, { cwd, stdio: "pipe" });
	copyExample(options, cwd, options.slow ? [["stand-ins.mjs", "new TransformStream()", pacing]] : []);
}

/** Fails on a warning too. @param {"--turbopack" | "--webpack"} bundler */
export async function build(bundler) {
	say(`next build ${bundler}`);
	const { stdout, stderr } = await promisify(execFile)(process.execPath, [next, "build", bundler], { cwd, env });
	if (/warning/i.test(stdout + stderr)) throw new Error(stdout + stderr);
}

/** Starts `next start`. It ends with this script, also if that is killed. @param {string} port @returns {Promise<Server>} */
export async function serve(port) {
	const execArgv = ["--import", "data:text/javascript,process.on('disconnect', () => process.exit())"];
	const child = fork(next, ["start", "--hostname", "127.0.0.1", "--port", port], { cwd, env, execArgv, silent: true });
	if (!child.stdout || !child.stderr) throw new Error("the server has no pipes");
	/** @type {string[]} */
	const payments = [];
	createInterface(child.stdout).on("line", (line) => line.startsWith("paid ") && payments.push(line));
	child.stderr.pipe(process.stderr);

	const isUp = () => fetch(`http://127.0.0.1:${port}/`, { method: "HEAD" }).then(() => true, () => false);
	await eventually(isUp, true);
	/** Resolves once the server has stopped listening. */
	async function terminate() {
		child.kill("SIGTERM");
		await eventually(isUp, false);
	}
	return { payments, child, terminate };
}
