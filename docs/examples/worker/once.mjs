// Asks once and pays once, however often a job is retried.

import { SluiceError } from "@sluice-relay/client";
import * as bank from "./bank.mjs";
import { Fatal } from "./jobs.mjs";

/** @import { Run, Session } from "@sluice-relay/client" */
/** @import { Job, Refund, Wording } from "./jobs.mjs" */
/** The job of one wake-up, with its session and its run. @typedef {{job: Job, session: Session, run: Run}} Work */

/**
 * Returns the answer to the job's question of that name, with the arguments that were shown. It throws "pending" until there is one.
 * The first wording stays, but `from` is always today's.
 * @param {Work} work @param {string} name @param {Wording} wording @param {(wording: Wording) => string[]} approvers
 */
export async function ask({ job, session, run }, name, wording, approvers) {
	const question = job.progress.questions[name] ??= { ...wording, key: name, tries: 1 };
	while (!question.answer) {
		job.save();
		try {
			const { prompt, options, key } = question;
			question.answer = await run.ask(prompt, { ...options, key, from: approvers(question), wait: false, repeatable: true });
			job.save();
		} catch (error) {
			if (!(error instanceof SluiceError && ["void", "differs"].includes(error.reason))) throw error;
			await withdraw(session, question.key);
			question.key = `${name}#${++question.tries}`;
		}
	}
	return { ...question.answer, args: question.args };
}

/** @param {Session} session @param {string} key */
export async function withdraw(session, key) {
	try {
		await session.withdraw(key);
	} catch (error) {
		if (!(error instanceof SluiceError && error.reason === "unknown")) throw error; // it was saved, but never asked
	}
}

/** Makes the job's payment of that name, unless it is made. @param {Work} work @param {string} name @param {Refund} args */
export async function pay({ job, run }, name, args) {
	run.signal.throwIfAborted();
	const key = `${job.fleet}/${encodeURIComponent(job.id)}/${name}`;
	const payment = job.progress.payments[name] ??= { key, args, triedAt: Date.now(), isPaid: false };
	const result = `Paid ${payment.args.euros} euros on invoice ${payment.args.invoice}.`;
	if (payment.isPaid) return result;
	if (Date.now() - payment.triedAt > bank.memory) throw new Fatal(`the payment service may have forgotten ${payment.key}, so check by hand whether it has paid`);
	job.save();

	const tool = { name: "refund", call_id: crypto.randomUUID() }; // the two events show the call on the board
	run.emit("tool.requested", { tool, args: payment.args });
	await bank.refund(payment.args, payment.key);
	payment.isPaid = true;
	job.save();
	run.emit("tool.completed", { tool, result });
	return result;
}
