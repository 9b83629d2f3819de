import { execFile } from "node:child_process";

/**
 * Asks a person for permission with "sluice ask". A timeout or a failure is a no.
 * @param {string} question
 * @param {string} command What would run. The board shows it in a box.
 * @param {AbortSignal} [signal] Withdraws the question.
 * @returns {Promise<{allowed: boolean, text: string}>} The text says why not.
 */
export function ask(question, command, signal) {
	return new Promise((resolve) => {
		const args = ["ask", "--command", "-", "--", question];
		const child = execFile("sluice", args, { signal }, (error, stdout, stderr) => {
			const lastError = stderr.trim().split("\n").at(-1);
			resolve({ allowed: !error, text: stdout.trim() || lastError || String(error) });
		});
		child.stdin?.on("error", () => {}).end(command); // the exit code reports a failure
	});
}
