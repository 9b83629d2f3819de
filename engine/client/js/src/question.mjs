// Asking a person, and checking the answer (R2760, R2761).

import { digest } from "./digest.mjs";
import { demand, SluiceError } from "./errors.mjs";
import { levels } from "./events.mjs";
import { faultOf, formOf } from "./form.mjs";
import { isRecord } from "./options.mjs";
import { deferred, later, onAbort } from "./time.mjs";
import { bytesOf, isID, isName, isObject, isPositive, isText } from "./values.mjs";

/** @import * as api from "../client.mjs" */
/** @import { Entry } from "./entries.mjs" */
/** @import { Session } from "./session.mjs" */
/** @import { Deadline, Timer } from "./time.mjs" */
/** @import { Json } from "./values.mjs" */

/** Why a command is rejected: data.reason, data.detail and the attribute sluicereason. @typedef {[string, string, string?]} Rejection */
/** A valid answer. @typedef {Pick<api.Answer, "option" | "text" | "values">} Given */

const digestMissing = `the answer has no digest of its question; answer on Sluice's board or with "sluice control respond", ` +
	"pass the question to a client's command, or ask with digestOptional";
const textWithheld = "your capture ceiling hides the question's text; you need a higher ceiling, or the asker must publish at a lower capture level";

/** Reports whether readers that ignore case could disagree on one of the names. @param {unknown} object @param {string[]} names */
function hasTwoSpellings(object, names) {
	const spellings = Object.keys(isObject(object) ? object : {}).map((name) => name.toUpperCase());
	return names.some((name) => spellings.indexOf(name.toUpperCase()) !== spellings.lastIndexOf(name.toUpperCase()));
}

/** Returns as much of an answer's text as attention.answered can repeat. @param {string} text */
function excerpt(text) {
	if (bytesOf(JSON.stringify(text)) <= 800 << 10) return text;
	return `${[...text].slice(0, 65_536).join("")}…`;
}

/** Returns a question's options with their labels (R5104). @param {string[][]} choices each ID, and its default label @param {unknown} labels */
function labelled(choices, labels = {}) {
	demand(isRecord(labels) && Object.values(labels).every(isText), 'labels must be an object of texts, such as { allow: "Pay" }');
	const stray = Object.keys(labels).find((name) => !choices.some(([id]) => id === name));
	demand(stray === undefined, `labels names "${stray}", which is no option of the question`);
	return choices.map(([id, label]) => ({ id, label: Object.hasOwn(labels, id) ? labels[id] : label }));
}

/** Checks and copies what a question says, and who may answer it. @param {string} prompt @param {api.AskOptions} given */
export function wordingOf(prompt, given) {
	const { options = [], text = false, fields, labels, from, addressed = false, digestOptional = false, capture = "full" } = given;
	demand(isName(prompt) && prompt.trim() !== "", "the prompt must be a text");
	demand(Array.isArray(options) && options.every(isName) && new Set(options).size === options.length, "options must be distinct, non-empty strings");
	demand(options.length <= 16, "a question can have at most 16 options");
	demand(!text || options.length === 0, "a question takes either options or text");
	demand(fields === undefined || (!text && options.length === 0), "a question with fields takes neither options nor text");
	demand(from === undefined || (Array.isArray(from) && from.every((name) => isName(name) && !name.includes("*"))), "from must list exact names");
	demand(!("from" in given) || from?.length, "from names nobody; leave it out to let anybody answer");
	demand(!addressed || from !== undefined, "an addressed question needs names in from");
	demand(typeof digestOptional === "boolean", "digestOptional must be true or false");
	demand(levels.indexOf(capture) > 0, "a question's capture must be metadata, redacted or full");
	const isPermission = !text && options.length === 0;
	const choices = labelled(isPermission ? [["allow", "Allow"], ["deny", "Deny"]] : options.map((id) => [id, id]), labels);
	const form = fields === undefined ? undefined : { kind: "form", ...formOf(fields) };
	const data = { kind: isPermission ? "permission" : "input", prompt, ...form, options: text ? undefined : choices };
	return { data, from: [...from ?? []], capture };
}

/**
 * Returns what ask makes of a valid answer.
 * @param {{options?: {id: string}[], fields?: api.Field[]}} data the question's @param {Given} answer @param {string} by @returns {api.Answer | SluiceError}
 */
export function outcomeOf(data, { option, text, values }, by) {
	// In a conflict, readers offer only "deny", even if the question does not (R2506).
	const isStop = option === "deny" && !data.options?.some(({ id }) => id === "deny");
	if (isStop) return new SluiceError("cancelled", `the question was refused by ${by || "somebody"}`);
	const answer = { allowed: option === "allow", option, text, by };
	if (!answer.allowed || !data.fields) return answer;
	// A kept question's values have been checked only by the relay.
	const fault = faultOf(data.fields, values);
	return fault ? new SluiceError("refused", `the relay's answer does not fit the question: ${fault}`, "invalid") : { ...answer, values };
}

export class Question {
	#result = deferred();
	#askedAt = performance.now();
	/** @type {Timer} */
	#timer;
	/** @type {Deadline | undefined} */
	#confirmation;
	#forget = () => {};
	entry = /** @type {Entry} */ ({});

	/** @param {Session} session @param {string} prompt @param {api.AskOptions} given */
	constructor(session, prompt, given) {
		const { addressed = false, digestOptional = false, timeout = 3_600_000, run, step, cause } = given;
		const { data, from, capture } = wordingOf(prompt, given);
		demand(given.wait !== false && !given.repeatable, "wait: false and repeatable need a key");
		demand(isPositive(timeout) && timeout < 2 ** 31, "timeout must be a positive number of milliseconds, up to 24 days");
		demand([run, step, cause].every((id) => id === undefined || isID(id)), "run, step and cause must be texts of 1 to 1,024 bytes");
		this.session = session;
		this.origin = { run, step, cause };
		this.from = from;
		this.digestOptional = digestOptional;
		this.capture = capture;
		this.timeout = timeout;
		this.data = {
			...data, for: addressed ? from : undefined,
			respond_via: ["control"], expires_at: new Date(Date.now() + timeout).toISOString().replace(/\.\d+/, ""),
		};
	}

	/** @param {Entry} entry the queued question @param {AbortSignal} [signal] */
	open(entry, signal) {
		const { outbox, sessions } = this.session.publisher;
		this.entry = entry;
		this.session.questions.set(entry.id, this);
		sessions.file(this.session);
		// A question does not time out in an outage, where nobody could see it. Behind its session's backlog it does.
		this.#confirmation = outbox.whenStalled(() => this.dismiss(outbox.retry.failure("; the question was withdrawn")), () => {
			const hasExpired = performance.now() - this.#askedAt >= this.timeout;
			if (hasExpired && outbox.retry.cause === "") this.#expire();
		});
		let isListed = false; // then it needs an outcome, also if a later copy is refused
		entry.settled = (refusal) => {
			this.#confirmation?.clear();
			clearTimeout(this.#timer);
			if (refusal) return isListed ? this.dismiss(refusal) : this.fail(refusal);
			isListed = true;
			this.#timer = later(this.#askedAt + this.timeout - performance.now(), () => this.#expire());
		};
		this.#forget = onAbort(signal, () => this.dismiss(signal?.reason));
		return this.#result.promise;
	}

	#close() {
		this.#confirmation?.clear();
		clearTimeout(this.#timer);
		this.#forget();
		this.entry.settled = undefined;
		this.session.questions.delete(this.entry.id);
		this.session.publisher.sessions.file(this.session);
	}

	/** @param {unknown} error */
	fail(error) {
		this.#close();
		this.#result.reject(error);
	}

	/** @param {string} type @param {Json} data @param {Json} attributes */
	#note(type, data, attributes) {
		this.session.note(type, data, { run: this.origin.run, subject: this.entry.id, cause: this.entry.id, ...attributes });
	}

	/** @param {string} resolution @param {Json} [command] */
	#resolve(resolution, command) {
		this.#note("attention.resolved", { resolution, latency_ms: Math.round(performance.now() - this.#askedAt) }, { severity: "notice", ...command });
	}

	#expire() {
		this.#note("attention.timeout", { after_ms: Math.round(this.timeout) }, { severity: "warning" });
		this.fail(new SluiceError("timeout", `nobody answered within ${this.timeout} ms`));
	}

	/** @param {unknown} error @param {Json} [command] */
	dismiss(error, command) {
		this.#resolve("dismissed", command);
		this.fail(error);
	}

	/** @param {string} why @param {Json} [command] the attributes that name the command which stops the question */
	withdraw(why, command) {
		this.dismiss(new SluiceError("cancelled", `the question was withdrawn: ${why}`), command);
	}

	/** Returns the answer in a command, or why it does not count. @param {Json} command @param {string} by @returns {Given | Rejection} */
	read(command, by) {
		const { answer } = command.data ?? {};
		if (this.from.length > 0 && !this.from.includes(by)) return ["unauthorized", `only ${this.from.join(", ")} may answer this question`, "not-asked"];
		const isAmbiguous = hasTwoSpellings(command, ["data"]) || hasTwoSpellings(command.data, ["answer", "sluicedigests", "sluiceceiling"]) ||
			hasTwoSpellings(answer, ["option", "text", "values"]);
		if (isAmbiguous) return ["invalid", "the answer has a member in two spellings"];
		const { option = "", text = "", values } = isObject(answer) ? answer : {};
		if (typeof option !== "string" || typeof text !== "string") return ["invalid", "option and text must be strings"];
		const hasValues = Object.keys(values ?? {}).length > 0;
		// A forged text must not keep a person from refusing (R2541).
		const mismatch = option === "deny" && !hasValues ? undefined : this.#checkDigests(command.data ?? {});
		if (mismatch) return mismatch;
		const { fields } = this.data;
		if (hasValues && !fields) return ["invalid", "this question takes no values"];
		const given = this.#interpret(hasValues ? option || "allow" : option, text.trim());
		if (Array.isArray(given) || !fields) return given;
		if (given.option !== "allow") return hasValues ? ["invalid", "a Deny takes no values"] : given;
		const fault = faultOf(fields, values);
		return fault ? ["invalid", fault] : { ...given, values };
	}

	/** @param {Json} data an answer's @returns {Rejection | undefined} */
	#checkDigests({ sluicedigests: digests, sluiceceiling: ceiling }) {
		if (ceiling !== undefined && !levels.includes(ceiling)) return ["invalid", "data.sluiceceiling must be none, metadata, redacted or full"];
		const published = digest(this.data);
		const isList = Array.isArray(digests) && digests.length >= 1 && digests.length <= 64;
		if (isList && digests.every((sent) => sent === published)) return undefined;
		// For a reader who was not sent the text, another digest is no sign of a forgery (R2540).
		if (levels.indexOf(ceiling ?? "full") < levels.indexOf(this.capture)) return ["invalid", textWithheld, "text-withheld"];
		if (digests === undefined) return this.digestOptional ? undefined : ["invalid", digestMissing, "digest-missing"];
		return ["invalid", "the answer is not for the question that the agent asked", "question-differs"];
	}

	/** @param {string} option @param {string} text @returns {Given | Rejection} */
	#interpret(option, text) {
		const offered = this.data.options?.map(({ id }) => id) ?? ["deny"];
		const named = offered.find((id) => id === text) ?? offered.find((id) => id.toLowerCase() === text.toLowerCase());
		if (option === "" && named !== undefined) return { option: named, text: "" };
		// The text may be a condition, which nothing would enforce (R4965).
		if (option === "allow" && text !== "") return ["invalid", "an Allow takes no text; allow without one, or deny and say what to change"];
		if (option === "deny" || offered.includes(option)) return { option, text };
		if (option === "" && text !== "" && this.data.kind !== "input") return { option: "deny", text };
		if (option === "" && text !== "" && !this.data.options) return { option, text };
		return ["invalid", this.data.options ? "answer with one of the question's options" : "answer with text"];
	}

	/** @param {Given} answer @param {string} by @param {Json} command */
	apply({ option, text, values }, by, command) {
		const link = { cause: command.id, sluiceby: by || undefined };
		const answer = { option: option || undefined, text: excerpt(text) || undefined, values };
		const capture = text || values ? "full" : this.capture; // the asker has vouched only for its own text
		this.#note("attention.answered", { answer, by: by || String(command.agent).slice(0, 256), via: "control" }, { capture, ...link });
		this.#resolve("answered", link);
		const outcome = outcomeOf(this.data, { option, text, values }, by);
		if (outcome instanceof SluiceError) return this.fail(outcome);
		this.#close();
		this.#result.resolve(outcome);
	}
}
