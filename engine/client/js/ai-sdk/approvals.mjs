// The SDK's own approvals, as a transcript holds them. The user answers them in a post, and staff through kept questions (R5110 to R5115).
import { Refusal } from "../chat/format.mjs";
import { checkOptions, demand } from "../chat/wire.mjs";
import { connect } from "../client.mjs";
import { awaitsApproval, isCall, toolNameOf } from "./draft.mjs";

/** @import { ChatsOptions } from "../ai-sdk-server.mjs" */
/** @import { Options, SluiceError } from "../client.mjs" */
/** @import { Json } from "../chat/wire.mjs" */
/** @typedef {{approved: boolean, reason?: string}} Verdict */
/** @typedef {{key: string, part: Json}} Waiting A call that waits for its approval. */

/** What the model and the user read about a question that has ended without an answer, by the error's reason. */
const endings = new Map([
	["expired", "The request has expired."],
	["withdrawn", "The request was withdrawn."],
	["void", "The request has become void."],
	["differs", "The request has changed since it was made."],
	["taken", "Another program has taken the answer."],
]);

export const declinedText = "The user has sent a new message instead of an answer.";

/** Reports whether a person has approved a call, rather than the SDK. @param {Json} part */
export const isAllowed = ({ approval }) => Boolean(approval?.approved) && !approval.isAutomatic;

/** Reports whether a person may have allowed something in a message (R5115). Without the mark, any call may have asked. @param {Json} message */
export function hasAllow({ sluiceAllowed, parts = [] }) {
	return parts.some(isAllowed) || (sluiceAllowed ?? parts.some(isCall));
}

/**
 * Names one request for approval. A provider may use its IDs again, and a stream may put a later call in the place of an earlier one.
 * @param {Json} message @param {number} index of a part that has an approval
 */
export const keyAt = (message, index) => `${message.id}:${index}:${message.parts[index].approval.id}`;

/** @param {Json[]} transcript @returns {Waiting[]} */
export function waitingIn(transcript) {
	const last = transcript.at(-1);
	if (last?.role !== "assistant") return [];
	return last.parts.flatMap((/** @type {Json} */ part, /** @type {number} */ index) => awaitsApproval(part) ? [{ key: keyAt(last, index), part }] : []);
}

export class StaffQuestions {
	#tools;
	#update;
	#report;
	#sluice;

	/** @param {NonNullable<ChatsOptions["staff"]>} tools @param {ChatsOptions<any>["update"]} update @param {Options} options @param {(error: unknown) => void} report */
	constructor(tools, update, options, report) {
		const areFunctions = typeof tools === "object" && tools !== null && Object.values(tools).every((each) => typeof each === "function");
		demand(areFunctions, "staff must map names of tools to functions that return a question");
		this.#tools = new Map(Object.entries(tools));
		this.#update = update;
		this.#report = report;
		// The replies' client would give a question the attributes of its open session, and so show it to the user.
		this.#sluice = connect({ ...options, onProblem: report });
	}

	/** @param {string} tool */
	has(tool) {
		return this.#tools.has(tool);
	}

	/** Returns the calls that are staff's to approve. @param {Waiting[]} calls */
	among(calls) {
		return calls.filter(({ part }) => this.has(toolNameOf(part)));
	}

	/** Asks about each saved call that waits for staff, and returns the verdicts so far, by key. It throws a Refusal without the relay. @param {string} session */
	async ask(session) {
		/** @type {Map<string, Verdict>} */
		const verdicts = new Map();
		const calls = await this.#load(session);
		for (const call of calls) {
			const verdict = await this.#verdictOn(session, call);
			if (verdict) verdicts.set(call.key, verdict);
		}
		if (verdicts.size === calls.length) return verdicts;
		// A user who has cancelled meanwhile may have found no question to withdraw.
		const left = new Set((await this.#load(session)).map(({ key }) => key));
		await this.withdraw(session, calls.filter(({ key }) => !left.has(key)));
		return verdicts;
	}

	/** It never rejects: a question that stays open approves nothing, because its call is gone. @param {string} session @param {Waiting[]} calls */
	async withdraw(session, calls) {
		try {
			for (const { key } of this.among(calls)) {
				await this.#sluice.session(session).withdraw(key).catch((error) => error.reason === "unknown" || Promise.reject(error));
			}
		} catch (error) {
			this.#report(error);
		}
	}

	close() {
		return this.#sluice.close().catch(this.#report);
	}

	/** Reads the waiting calls through a change that throws, so that nothing is saved. @param {string} session */
	async #load(session) {
		/** @type {Waiting[] | undefined} */
		let calls;
		try {
			await this.#update(session, (transcript) => {
				calls = this.among(waitingIn(transcript));
				throw new Error("this change only reads the transcript");
			});
		} catch (error) {
			if (!calls) throw error;
		}
		demand(calls, "update has returned before it called change");
		return calls;
	}

	/** @param {string} session @param {Waiting} call @returns {Promise<Verdict | undefined>} */
	async #verdictOn(session, call) {
		const question = this.#tools.get(toolNameOf(call.part))?.(call.part.input, session);
		demand(Array.isArray(question?.from) && question.from.length > 0, "a question for staff needs from, the names of those who may answer");
		checkOptions("a question for staff", question, (name) => ["prompt", "from", "timeout"].includes(name));
		const { prompt, ...options } = question;
		try {
			// The transcript spends the Allow, and not the relay: a worker may die before it has saved that.
			const { allowed } = await this.#sluice.session(session).ask(prompt, { ...options, key: call.key, wait: false, repeatable: true });
			return allowed ? { approved: true } : { approved: false, reason: "The request was denied." };
		} catch (error) {
			const { kind, reason } = /** @type {SluiceError} */ (error);
			if (kind === "pending") return undefined;
			if (reason === "differs") await this.withdraw(session, [call]);
			if (endings.has(reason)) return { approved: false, reason: endings.get(reason) };
			if (kind === "usage") throw error;
			this.#report(error);
			throw new Refusal(503, "The server cannot get staff's answer from the relay. Try again.");
		}
	}
}
