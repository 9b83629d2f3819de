// Folds a session's events into the entries of its timeline. A tool call, a
// subagent or a question is one entry, which its later events complete.

import { actorOf, verified } from "./actor.mjs";
import { explainRejection } from "./commands.mjs";
import { differ } from "./consent.mjs";
import { describeEnding } from "./ending.mjs";
import { meaningful } from "./names.mjs";
import { readPrompt } from "./prompt.mjs";
import { endingTypes } from "./questions.mjs";
import { keyOf, record, text } from "./wire.mjs";
import { capital, causeOf, excerpt, joined, replyOf, span } from "./words.mjs";

/** @import {Ending} from "./questions.mjs" */
/** @import {AgentEvent} from "./wire.mjs" */

/**
 * @typedef {object} Entry
 * @property {AgentEvent} event the first one
 * @property {"run" | "tool" | "subagent" | "asked" | "note"} kind
 * @property {string} what
 * @property {string} detail
 * @property {string} [said] a reply, a prompt or a cause, whole
 * @property {string} [command] a command or a tool's arguments, with their own white space
 * @property {string} [how] its state or result
 * @property {"open" | "good" | "bad"} [tone]
 * @property {string} [child] a subagent's own session
 * @property {Ending} [ending]
 */

const names = new Map([["message.user.submitted", "Message from the user"], ["message.agent.replied", "Reply"], ["control.rejected", "Command refused"], ["error.raised", "Error"]]);
// Bookkeeping that tells a reader nothing.
const skipped = /^(run\.step\.|control\.accepted$|x\.sluice\.usage\b)/;

const sayPreamble = "Your operator sent this message through Sluice:\n\n";

/** Returns a prompt without what the adapter and Claude Code put around a Say (R2169). @param {string} prompt */
function ownWords(prompt) {
	const isWrapped = prompt.startsWith("<task-notification>");
	const at = prompt.indexOf(sayPreamble);
	if (!isWrapped) return at === 0 ? prompt.slice(sayPreamble.length) : prompt;
	if (at < 0) return /<summary>([^<]*)/.exec(prompt)?.[1] ?? prompt;
	const words = prompt.slice(at + sayPreamble.length);
	const end = words.lastIndexOf("</system-reminder>");
	return end < 0 ? words : words.slice(0, end);
}

/** Returns the text that an event has for a person to read to its end. @param {AgentEvent} event */
function saidIn(event) {
	const { type, data = {} } = event;
	if (type === "run.failed") return capital(causeOf(event));
	if (type === "run.finished" || type === "message.agent.replied") return replyOf(event);
	return type === "run.started" || type === "message.user.submitted" ? ownWords(text(data.prompt) || text(data.text)) : "";
}

/** Is like excerpt, on one line. @param {unknown[]} values */
const prose = (...values) => excerpt(...values).replace(/\s+/g, " ");

/** @param {AgentEvent} event */
function detailOf({ data = {} }) {
	const error = record(data.error);
	return prose(error.message, data.message, data.summary, data.prompt, data.detail, record(data.task).title, record(data.artifact).name,
		data.text, data.title, data.label, data.reason, data.rule, data.phase, error.type);
}

/** @param {AgentEvent} event */
function argumentsOf({ data = {} }) {
	const args = data.args ?? data.args_redacted;
	const named = record(args);
	return excerpt(args, named.command, named.file_path, named.path, named.pattern, named.url, Object.keys(named).length && JSON.stringify(args));
}

/** @param {AgentEvent} event */
function took({ data }) {
	const ms = data?.duration_ms;
	if (typeof ms !== "number") return "";
	return ms < 1000 ? `${Math.round(ms)} ms` : span(ms);
}

/** Returns the entry that an event would start, and the key by which later events find it. @param {AgentEvent} event @returns {[Entry, string]} */
function entryOf(event) {
	const { type, run, data = {} } = event;
	if (type.startsWith("tool.")) {
		const tool = record(data.tool);
		const what = text(tool.name) || event.subject || "Tool";
		return [{ event, kind: "tool", what, detail: "", command: argumentsOf(event) }, keyOf("tool", run, text(tool.call_id) || what)];
	}
	if (type.startsWith("delegation.subagent.")) {
		const child = record(data.child);
		const what = joined("Subagent", text(data.agent_type) || meaningful(text(child.agent)));
		const key = keyOf("subagent", text(child.session), text(child.run), text(child.agent));
		return [{ event, kind: "subagent", what, detail: prose(data.role), child: text(child.session) }, key];
	}
	if (type === "attention.requested") {
		const { ask, command, incomplete } = readPrompt(event);
		const what = incomplete ? "Question (incomplete)" : "Question";
		return [{ event, kind: "asked", what, detail: prose(ask), command: excerpt(command), ending: {} }, keyOf("question", event.id)];
	}
	if (type === "attention.answered") return [{ event, kind: "note", what: "Earlier question", detail: "", how: describeEnding(event, { [type]: event }) }, ""];
	const phase = type === "progress.status" && verified(event) && prose(data.phase);
	if (phase) return [{ event, kind: "note", what: capital(phase), detail: prose(data.message), how: verified(event) }, ""];
	const said = saidIn(event);
	const detail = type === "control.rejected" ? prose(capital(explainRejection(event))) : said ? "" : detailOf(event);
	const what = names.get(type) ?? capital(type.replace(/^x\.[^.]+\.|^progress\./, "").replaceAll(/[._]/g, " "));
	const isBad = /\.(failed|rejected|dropped)$|^error\./.test(type);
	return [{ event, kind: /^(run|session)\./.test(type) ? "run" : "note", what, detail, said, how: joined(actorOf(event), took(event)), tone: isBad ? "bad" : undefined }, ""];
}

/** @param {Entry} entry @param {AgentEvent} end */
function finish(entry, end) {
	const word = end.type.slice(end.type.lastIndexOf(".") + 1);
	const isBad = word === "failed" || word === "denied" || end.data?.status === "error";
	entry.tone = isBad ? "bad" : "good";
	entry.how = joined(word === "completed" || word === "stopped" ? text(end.data?.status) || "done" : word, actorOf(end), took(end));
	if (isBad) entry.detail = detailOf(end) || entry.detail;
}

/** @param {Entry} asked @param {AgentEvent} end */
function settle(asked, end) {
	asked.ending = { ...asked.ending, [end.type]: end };
	Object.assign(asked, { how: describeEnding(asked.event, asked.ending), tone: undefined });
}

/** Marks a question that repeats an ID with another text. Its ending may be that of either. @param {Entry} entry @param {Entry | undefined} earlier */
function dispute(entry, earlier) {
	if (!earlier || !differ(earlier.event, entry.event)) return;
	if (earlier.tone === "open") Object.assign(earlier, { how: "its ID came again with another text", tone: "bad" });
	entry.what = "Question (a second text under its ID)";
}

/** @param {AgentEvent[]} events oldest first @returns {Entry[]} oldest first */
export function fold(events) {
	/** @type {Entry[]} */
	const entries = [];
	/** @type {Map<string, Entry>} */
	const started = new Map();
	for (const event of events) {
		if (skipped.test(event.type)) continue;
		const asked = endingTypes.includes(event.type) && started.get(keyOf("question", event.subject));
		if (asked) {
			settle(asked, event);
			continue;
		}
		const [entry, key] = entryOf(event);
		const begins = /\.(requested|started)$/.test(event.type);
		const first = (!begins && started.get(key)) || entry;
		if (first === entry) entries.push(entry);
		if (entry.kind === "asked") dispute(entry, started.get(key));
		if (key && begins) started.set(key, Object.assign(entry, { tone: "open", how: entry.kind === "asked" ? "waiting" : "running" }));
		else if (key) finish(first, event);
		if (!begins) started.delete(key);
		if (/^(run\.(finished|failed|cancelled)|session\.ended)$/.test(event.type)) abandon(started, event);
	}
	return entries;
}

/** Ends what the end of a run or session leaves open. Subagents can outlive their run. @param {Map<string, Entry>} started @param {AgentEvent} end */
function abandon(started, end) {
	for (const entry of started.values()) {
		const isOver = end.type === "session.ended" || (entry.event.run === end.run && entry.kind !== "subagent");
		if (isOver && entry.tone === "open") Object.assign(entry, { tone: undefined, how: "no result" });
	}
}
