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
		// Without --keep-pii, the person would not see to whom a mail or a text message goes.
		const args = ["ask", "--json", "--keep-pii", "--command", "-", "--", question];
		const child = execFile("sluice", args, { signal }, (error, stdout, stderr) => {
			const lastError = stderr.trim().split("\n").at(-1);
			const { outcome, by, text } = readAnswer(stdout);
			const verdict = by ? `${outcome} by ${by}` : outcome;
			resolve({
				allowed: !error && outcome === "allowed",
				text: [verdict, text].filter(Boolean).join(": ") || lastError || String(error ?? "no answer"),
			});
		});
		child.stdin?.on("error", () => {}).end(command); // the exit code reports a failure
	});
}

/**
 * @param {string} stdout What "sluice ask --json" has printed.
 * @returns {{outcome?: string, by?: string, text?: string}} Empty if that is no answer.
 */
function readAnswer(stdout) {
	try {
		return JSON.parse(stdout) ?? {};
	} catch {
		return {};
	}
}
