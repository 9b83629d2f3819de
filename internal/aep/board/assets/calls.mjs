// What became of a tool call (R2832), and what it ran, changed and printed (R2833).

import { declines, readPrompt } from "./prompt.mjs";
import { list, record, text } from "./wire.mjs";

/** @import {Entry} from "./entries.mjs" */
/** @import {AgentEvent} from "./wire.mjs" */
/** @typedef {"running" | "waiting" | "paused" | "done" | "failed" | "denied" | "unanswered" | "none"} Outcome */

// The tools' names for a text and for what replaces it.
const replacements = [["old_string", "new_string"], ["old_str", "new_str"], ["oldString", "newString"], ["oldText", "newText"]];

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
export function outcomeOf({ end, asked = [], isOver, isHeld }) {
	const last = asked.at(-1);
	const hasFailed = end?.type.endsWith(".failed") || end?.data?.status === "error" || exitCodeOf(end) !== 0;
	if (end?.type === "tool.denied") return "denied";
	if (end && !hasFailed) return "done";
	if (last && wasDenied(last)) return "denied";
	if (end) return "failed";
	if (asked.some(({ tone }) => tone === "open")) return "waiting";
	if (last && wasIgnored(last)) return "unanswered";
	if (isOver) return "none";
	return isHeld ? "paused" : "running";
}

/** @param {Record<string, unknown>} args */
const pathOf = (args) => text(args.file_path) || text(args.filePath) || text(args.path);

/** Codex passes its patch as a command. @param {Record<string, unknown>} args */
const patchOf = ({ command }) => (text(command).trimStart().startsWith("*** Begin Patch") ? text(command).trim() : "");

/** Returns a call's command or path, or else all its arguments. @param {AgentEvent} event */
export function commandOf({ data = {} }) {
	const given = data.args ?? data.args_redacted;
	const args = record(given);
	if (args.plan || args.questions) return ""; // its question shows them
	const files = patchOf(args).match(/(?<=^\*\*\* \w{1,9} File: ).+/gm);
	const main = files?.join("\n") || text(given) || text(args.command) || text(args.pattern) || pathOf(args) || text(args.url);
	return main || (Object.keys(args).length ? JSON.stringify(args) : "");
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

/** Returns what a tool has printed, without the members that the tools wrap it in. @param {unknown} result @returns {string} */
function printed(result) {
	if (result === undefined || result === null) return "";
	if (typeof result !== "object") return String(result);
	if (Array.isArray(result)) return result.map(printed).join("\n");
	const members = record(result);
	if (typeof members.stdout === "string") return [members.stdout.trimEnd(), text(members.stderr)].filter(Boolean).join("\n");
	const inner = members.text ?? members.output ?? members.llmContent ?? members.file ?? members.content ?? members.value;
	if (inner) return printed(inner);
	return Object.keys(members).length ? JSON.stringify(result, null, 2) : "";
}

/** Returns what a call or a question unfolds to. @param {Entry} entry */
export function contentsOf({ event, kind, end, outcome, asked = [] }) {
	const prompts = (kind === "asked" ? [event] : asked.map((question) => question.event)).map(readPrompt);
	const args = record(kind === "tool" && (event.data?.args ?? event.data?.args_redacted));
	const result = end?.data?.result ?? end?.data?.result_redacted;
	// Only Claude Code's own patch says what an overwritten file has lost.
	const applied = list(record(result).structuredPatch).map((part) => `@@\n${list(record(part).lines).map(text).join("\n")}\n`).join("");
	const diff = applied || prompts.findLast((prompt) => prompt.diff)?.diff || diffOf(args);
	const plan = prompts.findLast((prompt) => prompt.isPlan)?.command || text(args.plan);
	const onlyConfirms = outcome === "done" && (diff || plan);
	const output = onlyConfirms ? "" : printed(result) || text(record(end?.data?.error).message);
	return { diff, plan, output: output.replaceAll("\r\n", "\n").trimEnd() };
}
