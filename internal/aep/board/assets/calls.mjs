// What became of a tool call (R2832), and what it ran, changed and printed (R2833).

import { withoutColours } from "./colours.mjs";
import { declines, readPrompt } from "./prompt.mjs";
import { list, record, text } from "./wire.mjs";

/** @import {Entry} from "./entries.mjs" */
/** @import {AgentEvent} from "./wire.mjs" */
/** @typedef {"running" | "waiting" | "paused" | "done" | "failed" | "denied" | "unanswered" | "none"} Outcome */

// The tools' names for a text and for what replaces it.
const replacements = [["old_string", "new_string"], ["old_str", "new_str"], ["oldString", "newString"], ["oldText", "newText"]];
// The arguments that a diff shows.
const changeNames = [...replacements.flat(), "content", "file_text"];
// The arguments that can stand for a call, and the members that can hold what it has printed, best first.
const mainNames = ["command", "pattern", "file_path", "filePath", "path", "url"];
const wrapperNames = ["text", "output", "llmContent", "file", "content"];

/** @param {AgentEvent | undefined} end */
export const exitCodeOf = (end) => (typeof end?.data?.exit_code === "number" ? end.data.exit_code : 0);

/** The adapter takes any text but "allow" for a denial with a reason. @param {Entry} question */
function wasDenied({ event, ending }) {
	const answer = record(ending?.["attention.answered"]?.data?.answer);
	if (answer.option) return declines({ id: text(answer.option) });
	return event.data?.kind === "permission" && !["", "allow"].includes(text(answer.text).trim().toLowerCase());
}

/** @param {Entry} question */
const wasIgnored = ({ ending = {} }) => !ending["attention.answered"] && (!!ending["attention.timeout"] || !ending["attention.resolved"]);

/** @param {Entry} call @returns {Outcome} */
export function outcomeOf({ end, asked = [], isOver, isLeft, isHeld }) {
	const last = asked.at(-1);
	const hasFailed = end?.type.endsWith(".failed") || end?.data?.status === "error" || exitCodeOf(end) !== 0;
	if (end?.type === "tool.denied") return "denied";
	if (end && !hasFailed) return "done";
	if (last && wasDenied(last)) return "denied";
	if (end) return "failed";
	if (asked.some(({ tone }) => tone === "open")) return "waiting";
	if (last && wasIgnored(last)) return "unanswered";
	if (isOver || isLeft) return "none";
	return isHeld ? "paused" : "running";
}

/** @param {Record<string, unknown>} args */
const pathOf = (args) => text(args.file_path) || text(args.filePath) || text(args.path);

/** Codex passes its patch as a command. @param {Record<string, unknown>} args */
const patchOf = ({ command }) => (text(command).trimStart().startsWith("*** Begin Patch") ? text(command).trim() : "");

/** @param {Record<string, unknown>} args */
const mainName = (args) => mainNames.find((name) => text(args[name]));

/** @param {AgentEvent} event */
const argumentsOf = ({ data = {} }) => data.args ?? data.args_redacted;

/** @param {unknown} value */
const isEmpty = (value) => value === undefined || value === null || (typeof value === "object" && Object.keys(value).length === 0);

/** Returns a call's command, path or address, or else all its arguments. @param {AgentEvent} event */
export function commandOf(event) {
	const given = argumentsOf(event);
	if (typeof given === "string") return given;
	const args = record(given);
	if (isEmpty(given) || args.plan || args.questions) return ""; // its question shows them
	const files = patchOf(args).match(/(?<=^\*\*\* \w{1,9} File: ).+/gm);
	if (files) return files.join("\n");
	const name = mainName(args);
	if (!name) return JSON.stringify(given);
	const method = name === "url" || name === "path" ? text(args.method) : "";
	return method ? `${method} ${args[name]}` : text(args[name]);
}

/** Returns all of a call's arguments, unless its line, its diff and its plan show them (R3702). @param {Record<string, unknown>} args @param {string} diff @param {string} plan */
function allArguments(args, diff, plan) {
	const hasLine = !args.plan && !args.questions;
	const main = mainName(args);
	if (hasLine && !main) return ""; // the line has them all
	const isShown = (/** @type {string} */ name) =>
		(hasLine && name === main) || (name === "plan" && args.plan === plan) || (changeNames.includes(name) && text(args[name]) !== "" && diff !== "");
	return Object.keys(args).every(isShown) ? "" : JSON.stringify(args, null, 2);
}

/** Returns a replacement as a diff. Equal first and last lines are its context. @param {string} before @param {string} after */
function hunk(before, after) {
	const [old, now] = [before, after].map((whole) => (whole ? whole.replace(/\n$/, "").split("\n") : []));
	const shorter = Math.min(old.length, now.length);
	let head = 0;
	let tail = 0;
	while (head < shorter && old[head] === now[head]) head++;
	while (head + tail < shorter && old.at(-1 - tail) === now.at(-1 - tail)) tail++;
	/** @param {string} sign @param {string[]} lines */
	const signed = (sign, lines) => lines.map((line) => `${sign}${line}\n`).join("");
	const changed = signed("-", old.slice(head, old.length - tail)) + signed("+", now.slice(head, now.length - tail));
	return `@@\n${signed(" ", old.slice(0, head))}${changed}${signed(" ", old.slice(old.length - tail))}`;
}

/** @param {Record<string, unknown>} args */
function diffOf(args) {
	const written = pathOf(args) && (text(args.content) || text(args.file_text));
	if (written) return hunk("", written);
	return patchOf(args) || [args, ...list(args.edits).map(record)].flatMap((edit) => {
		const texts = replacements.map((names) => names.map((name) => text(edit[name])));
		return texts.filter(([before, after]) => before || after).map(([before, after]) => hunk(before, after));
	}).join("");
}

/** @param {unknown} result */
const asJSON = (result) => JSON.stringify(result, (_, value) => (typeof value === "string" ? withoutColours(value) : value), 2);

/**
 * Returns what a tool has printed, without the members that the tools wrap it in, and whether that is all it has returned.
 * @param {unknown} result @returns {{output: string, isAll: boolean}}
 */
function printed(result) {
	if (isEmpty(result)) return { output: "", isAll: true };
	if (typeof result !== "object") return { output: String(result), isAll: true };
	if (Array.isArray(result)) {
		const parts = result.map(printed);
		return { output: parts.map(({ output }) => output).join("\n"), isAll: parts.every(({ isAll }) => isAll) };
	}
	const members = record(result);
	if (typeof members.stdout === "string") {
		const { stdout, stderr, interrupted, isImage, noOutputExpected, ...others } = members;
		const isAll = isEmpty(others) && !interrupted && !isImage && !noOutputExpected && text(stderr) === (stderr ?? "");
		return { output: [stdout.trimEnd(), text(stderr)].filter(Boolean).join("\n"), isAll };
	}
	const names = Object.keys(members).filter((name) => name !== "type" || !["text", "json"].includes(text(members.type)));
	const wrapper = (names.length === 1 ? [...wrapperNames, "value"] : wrapperNames).find((name) => members[name]);
	if (!wrapper) return { output: asJSON(result), isAll: true };
	const { output, isAll } = printed(members[wrapper]);
	return { output, isAll: isAll && names.length === 1 };
}

/** Returns an error's message, and all of the error if it has more. @param {unknown} error */
function readError(error) {
	if (typeof error === "string") return { message: error, whole: "" };
	const message = text(record(error).message);
	const isAll = isEmpty(error) || (message !== "" && Object.keys(record(error)).length === 1);
	return { message, whole: isAll ? "" : asJSON(error) };
}

/** Returns what a call or a question unfolds to. @param {Entry} entry */
export function contentsOf({ event, kind, end, outcome, asked = [] }) {
	const prompts = (kind === "asked" ? [event] : asked.map((question) => question.event)).map(readPrompt);
	const args = record(kind === "tool" && argumentsOf(event));
	const result = end?.data?.result ?? end?.data?.result_redacted;
	// Only Claude Code's own patch says what an overwritten file has lost.
	const applied = list(record(result).structuredPatch).map((part) => `@@\n${list(record(part).lines).map(text).join("\n")}\n`).join("");
	const diff = applied || prompts.findLast((prompt) => prompt.diff)?.diff || diffOf(args);
	const plan = prompts.findLast((prompt) => prompt.isPlan)?.command || text(args.plan);
	const onlyConfirms = outcome === "done" && (diff || plan);
	const { output, isAll } = onlyConfirms ? { output: "", isAll: isEmpty(result) } : printed(result);
	const error = readError(end?.data?.error);
	const whole = output.includes(error.message) ? output : [output, error.message].filter(Boolean).join("\n");
	return {
		args: allArguments(args, diff, plan), diff, plan,
		output: withoutColours(whole).replaceAll("\r\n", "\n").trimEnd(),
		result: isAll ? "" : asJSON(result),
		error: error.whole,
	};
}
