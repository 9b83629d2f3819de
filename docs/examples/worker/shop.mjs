// Your business: who approves what, and what the model costs.

import { ask, pay } from "./once.mjs";

/** @import { Refund, Wording } from "./jobs.mjs" */
/** @import { Work } from "./once.mjs" */

export const staff = ["you", "ada", "bob"];
/** Who may answer a question today. @param {Wording} question */
export const approvers = ({ after }) => staff.filter((name) => name !== after);

export const model = "gpt-5";
/** @param {number} inputTokens @param {number} outputTokens */
export const priced = (inputTokens, outputTokens) => ({
	model, inputTokens, outputTokens, cost: (inputTokens * 1.25 + outputTokens * 10) / 1e6, currency: "USD",
});

/** @param {unknown} euros */
const toCents = (euros) => Math.round(Number(euros) * 100) / 100;

/**
 * Has a refund approved and paid, and returns what to tell the model. Every wake-up calls it anew, and an open question throws "pending".
 * @param {Work} work @param {string} name the same for each retry of this call, and for no other call of the job @param {Refund} proposed
 */
export async function refund(work, name, { invoice, euros }) {
	const { questions, payments } = work.job.progress;
	if (payments[name]) return pay(work, name, payments[name].args); // no change of the rules below may abandon it
	euros = toCents(euros);
	if (!(euros >= 1)) return "Not paid: the least refund is 1 euro.";
	// A model can propose a refund twice, so the approver sees what is paid.
	const paid = toCents(Object.values(payments).reduce((sum, { args }) => sum + (args.invoice === invoice ? args.euros : 0), 0));
	const note = paid ? ` This job has already paid ${paid} euros on it.` : "";

	const first = await ask(work, name, {
		prompt: `Refund up to ${euros} euros on invoice ${invoice}?${note}`, args: { invoice, euros },
		options: { fields: [{ id: "euros", type: "number", default: euros, min: 1, max: euros }] },
	}, approvers);
	if (!first.allowed) return `Denied by ${first.by}. ${first.text}`;
	const args = { ...first.args, euros: toCents(first.values?.euros) };
	if (args.euros <= 500 && !questions[`${name}/second`]) return pay(work, name, args);

	const second = await ask(work, `${name}/second`, {
		prompt: `${first.by} has allowed ${args.euros} euros on invoice ${args.invoice}.${note} Do you agree?`, args,
		options: { labels: { allow: "Countersign" } }, after: first.by,
	}, approvers);
	return second.allowed ? pay(work, name, second.args) : `Denied by ${second.by}. ${second.text}`;
}
