// Folds a session's events into the entries of its conversation (R2830). A tool call,
// a subagent or a question is one entry, which its later events complete.

import { actorOf, verified } from "./actor.mjs";
import { commandOf, exitCodeOf, outcomeOf } from "./calls.mjs";
import { withoutColours } from "./colours.mjs";
import { explainRejection } from "./commands.mjs";
import { differ } from "./consent.mjs";
import { describeEnding } from "./ending.mjs";
import { withLabels } from "./form.mjs";
import { sentWords } from "./instructions.mjs";
import { meaningful } from "./names.mjs";
import { addPiece, completeDraft, dropDrafts, interruptDrafts, isPiece, messageKey, shortfallOf } from "./pieces.mjs";
import { readPrompt } from "./prompt.mjs";
import { endingTypes } from "./questions.mjs";
import { keyOf, record, text } from "./wire.mjs";
import { capital, causeOf, excerpt, joined, replyOf, replyTypes, span } from "./words.mjs";

/** @import {Outcome} from "./calls.mjs" */
/** @import {Draft} from "./pieces.mjs" */
/** @import {Ending} from "./questions.mjs" */
/** @import {AgentEvent} from "./wire.mjs" */

/**
 * @typedef {object} Entry
 * @property {AgentEvent} event the first one
 * @property {"user" | "reply" | "run" | "tool" | "subagent" | "asked" | "note"} kind
 * @property {string} what
 * @property {string} detail
 * @property {string} [said] a reply, a prompt or a cause, whole
 * @property {string} [command] a command or a tool's arguments, with their own white space
 * @property {string} [how] its state or result
 * @property {"open" | "held" | "good" | "bad"} [tone]
 * @property {string} [child] a subagent's own session
 * @property {string} [ownRun] the latest run that a subagent has caused
 * @property {Ending} [ending] a question's
 * @property {Entry[]} [asked] a call's questions
 * @property {AgentEvent} [end] a call's or a subagent's
 * @property {boolean} [isOver] its run has ended
 * @property {boolean} [isLeft] its agent has restarted, and has not gone on with its run
 * @property {boolean} [isHeld] a pause keeps it from running
 * @property {Outcome} [outcome]
 */

/**
 * @typedef {object} Folding
 * @property {Entry[]} entries
 * @property {Map<string, Entry>} started by the key of entryOf
 * @property {Map<string | undefined, Entry>} calls by the ID of their request, and of each of their questions
 * @property {Map<string | undefined, Entry>} subagents by the ID of their start, until they end
 * @property {Map<string, Entry>} unended the latest call with each `call_id`, until it ends
 * @property {Map<string, Draft>} drafts
 * @property {Entry} [reply] the latest
 * @property {Map<string, Entry>} instructions by the ID of their command
 * @property {Entry} [nextPrompt] the instruction that may start the next run
 * @property {boolean} showsDebug
 * @property {AgentEvent} [pause] the one in force
 * @property {boolean} [hasPaused] the agent has reported a pause as its row needs it
 * @property {number} restart the epoch of the latest `session.started`
 * @property {Map<string | undefined, number>} runEpochs the epoch of each run's latest event
 * @property {AgentEvent} [previous] the latest event
 * @property {Set<Entry>} changed by the events that are being added
 */

const names = new Map([["control.rejected", "Command refused"], ["error.raised", "Error"]]);
// Bookkeeping that tells a reader nothing, and notices of what the page shows anyway.
const skipped = /^(run\.step\.|control\.accepted$|x\.sluice\.(usage\b|session\.titled$))/;
// Events that do not show that their run goes on. A restarted agent may refuse a command for its old run.
const passive = /^(control\.|x\.sluice\.(usage\.reported|session\.titled)$)/;
// A chat's chunks are for its own page. Some have a title or a text, which says nothing without the others.
const chunkPrefix = "x.chat.message.";
const notices = ["permission_prompt", "idle_prompt"];
const phases = ["paused", "resumed", "stopped"];

/** @type {Record<Outcome, [string, Entry["tone"]]>} */
const outcomes = {
	running: ["running", "open"], waiting: ["waiting for an answer", "held"], paused: ["paused", "held"], done: ["done", "good"],
	failed: ["failed", "bad"], denied: ["denied", "bad"], unanswered: ["not answered", undefined], none: ["no result", undefined],
};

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
	if (type === "run.finished" || replyTypes.includes(type)) return replyOf(event);
	return type === "run.started" || type === "message.user.submitted" ? ownWords(text(data.prompt) || text(data.text)) : "";
}

/** Is like excerpt, on one line. @param {unknown[]} values */
const prose = (...values) => excerpt(...values).replace(/\s+/g, " ");

/** @param {AgentEvent} event */
function detailOf({ data = {} }) {
	const error = record(data.error);
	const values = [error.message, data.message, data.summary, data.prompt, data.detail, record(data.task).title, record(data.artifact).name,
		data.text, data.title, data.label, data.reason, data.rule, data.phase, error.type, data.error];
	return prose(withoutColours(values.map(text).find(Boolean) ?? ""));
}

/** Returns the phase of a status. A relay keeps its subject at every capture level. @param {AgentEvent} event */
const phaseOf = ({ type, subject, data }) => (type === "progress.status" ? text(data?.phase) || text(subject) : "");

/** @param {AgentEvent} event */
const isSkipped = (event) => skipped.test(event.type) || notices.includes(phaseOf(event));

/** @param {AgentEvent} event */
function took({ data }) {
	const ms = data?.duration_ms;
	if (typeof ms !== "number") return "";
	return ms < 1000 ? `${Math.round(ms)} ms` : span(ms);
}

/** Returns what `data.child` calls a subagent. The adapter sends a subject instead (R4660). @param {AgentEvent} event */
function childKey({ data = {} }) {
	const { session, run, agent } = record(data.child);
	const parts = [session, run, agent].map(text);
	return parts.some(Boolean) ? keyOf(...parts) : "";
}

/** Returns the entry that an event would start, and the key by which later events find it. @param {AgentEvent} event @returns {[Entry, string]} */
function entryOf(event) {
	const { type, run, data = {} } = event;
	if (type.startsWith("tool.")) {
		const tool = record(data.tool);
		const what = text(tool.name) || event.subject || "Tool";
		return [{ event, kind: "tool", what, detail: "", command: commandOf(event) }, keyOf("tool", run, text(tool.call_id) || what)];
	}
	if (type.startsWith("delegation.subagent.")) {
		const child = record(data.child);
		const what = joined("Subagent", text(data.agent_type) || meaningful(text(child.agent)));
		const key = keyOf("subagent", childKey(event), childKey(event) ? "" : event.subject);
		return [{ event, kind: "subagent", what, detail: prose(data.role), child: text(child.session) }, key];
	}
	if (type === "attention.requested") {
		const { ask, command, isPlan, incomplete } = readPrompt(event);
		const what = incomplete ? "Question (incomplete)" : "Question";
		return [{ event, kind: "asked", what, detail: prose(ask), command: isPlan ? "" : command, ending: {} }, keyOf("question", event.id)];
	}
	if (type === "attention.answered") return [{ event, kind: "note", what: "Earlier question", detail: "", how: describeEnding(event, { [type]: event }) }, ""];
	const phase = phaseOf(event);
	if (phases.includes(phase) || (phase && verified(event))) return [{ event, kind: "note", what: capital(prose(phase)), detail: prose(data.message), how: verified(event) }, ""];
	const said = saidIn(event);
	if (replyTypes.includes(type)) return [{ event, kind: "reply", what: "Agent", detail: "", said, how: shortfallOf(event) }, ""];
	const isPrompt = type === "message.user.submitted" || (type === "run.started" && said);
	if (isPrompt) return [{ event, kind: "user", what: "Prompt", detail: "", said, how: actorOf(event) }, ""];
	const detail = type === "control.rejected" ? prose(capital(explainRejection(event))) : said ? "" : detailOf(event);
	const what = names.get(type) ?? capital(type.replace(/^x\.[^.]+\.|^progress\./, "").replaceAll(/[._]/g, " "));
	const isBad = /\.(failed|rejected|dropped)$|^error\./.test(type);
	return [{ event, kind: /^(run|session)\./.test(type) ? "run" : "note", what, detail, said, how: joined(actorOf(event), took(event)), tone: isBad ? "bad" : undefined }, ""];
}

/** Reports whether an event is a debug event of which an entry would show only the type (R4363). @param {AgentEvent} event */
export function isDebugOnly(event) {
	if (event.severity !== "debug" || isPiece(event) || isSkipped(event) || phases.includes(phaseOf(event))) return false;
	if (event.type.startsWith(chunkPrefix)) return true;
	const [{ kind, detail, said, how, tone }] = entryOf(event);
	return kind === "note" && !endingTypes.includes(event.type) && !(detail || said || how || tone);
}

/** Puts the outcome of a call or a subagent into words. @param {Entry} entry */
function conclude(entry) {
	const { end } = entry;
	const outcome = outcomeOf(entry);
	const [words, tone] = outcomes[outcome];
	const status = outcome === "done" && text(end?.data?.status);
	const code = exitCodeOf(end);
	const includesWait = end?.agent === "codex" && entry.asked?.length;
	Object.assign(entry, { outcome, tone, how: joined(status || words, code && `exit ${code}`, end && actorOf(end), end && !includesWait && took(end)) });
	if (end && tone === "bad") entry.detail = detailOf(end) || entry.detail;
}

/** Notes that an entry has changed, and with a question its call. @param {Folding} folding @param {Entry | undefined} entry */
function touch({ changed, calls }, entry) {
	if (!entry) return;
	changed.add(entry);
	const call = entry.kind === "asked" && calls.get(entry.event.id);
	if (call) changed.add(call);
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

/** Adds a question to the call that it is about, or else to the conversation. @param {Folding} folding @param {Entry} entry @param {string} key */
function addQuestion({ entries, started, calls }, entry, key) {
	const earlier = started.get(key);
	if (earlier?.tone === "open" && !differ(earlier.event, entry.event)) return; // repeated, to extend its wait (R2501)
	dispute(entry, earlier);
	started.set(key, Object.assign(entry, { tone: "open", how: "waiting" }));
	const call = calls.get(entry.event.cause);
	if (call) calls.set(entry.event.id, call);
	(call?.asked ?? entries).push(entry);
}

/** Returns the start of a subagent's end if only one of the two has a subject (R4701). @param {Folding} folding @param {Entry} entry */
function halfNamed({ subagents }, { kind, event }) {
	if (kind !== "subagent" || childKey(event)) return undefined;
	return [...subagents.values()].findLast(({ event: start }) => !childKey(start) && start.run === event.run && !start.subject !== !event.subject);
}

/** Adds the start or the end of a call or a subagent. @param {Folding} folding @param {Entry} entry @param {string} key */
function addStep(folding, entry, key) {
	const { entries, started, calls, subagents, unended, changed, pause } = folding;
	const { event } = entry;
	const callID = entry.kind === "tool" ? text(record(event.data?.tool).call_id) : "";
	if (/\.(requested|started)$/.test(event.type)) {
		entries.push(entry);
		started.set(key, entry);
		if (callID) unended.set(callID, entry);
		if (entry.kind === "tool") calls.set(event.id, Object.assign(entry, { asked: [], isHeld: !!pause }));
		else subagents.set(event.id, entry);
		return;
	}
	const cause = childKey(event) ? undefined : (entry.kind === "tool" ? calls : subagents).get(event.cause);
	// A tool in a chat's page gives its result in the next run, whose worker does not know the request's ID (R4623).
	const earlier = unended.get(callID);
	const isContinued = (earlier?.isOver || earlier?.isLeft) && !earlier.end && earlier.what === entry.what;
	const first = (cause && !cause.end ? cause : started.get(key)) ?? halfNamed(folding, entry) ?? (isContinued ? earlier : entry);
	if (first === earlier) unended.delete(callID);
	if (first === entry) entries.push(entry);
	const firstKey = first.kind === "subagent" ? entryOf(first.event)[1] : key;
	if (first === started.get(firstKey)) started.delete(firstKey);
	subagents.delete(first.event.id);
	first.end = event;
	changed.add(first);
}

/** Adds what the agent said. Words that came late name the call that they belong in front of (R2831). @param {Folding} folding @param {Entry} entry */
function addReply(folding, entry) {
	const { entries, calls } = folding;
	const streamed = completeDraft(folding.drafts, entry);
	if (streamed) folding.reply = streamed;
	touch(folding, streamed);
	if (streamed || !entry.said) return;
	const call = calls.get(text(entry.event.data?.before));
	entries.splice(call ? entries.lastIndexOf(call) : entries.length, 0, entry);
	folding.reply = entry;
}

/** Adds an instruction whose words are known, or its outcome (R2169). Reports whether the event is one of those. @param {Folding} folding @param {AgentEvent} event */
function addInstruction(folding, event) {
	const { type, cause, subject, data } = event;
	const state = /(?:^control(?=\.accepted)|\.instruction)\.(accepted|delivered|dropped)$/.exec(type)?.[1];
	if (!state || !cause) return false;
	const known = folding.instructions.get(cause);
	const said = known?.said || sentWords(event) || (state === "delivered" ? text(data?.text) : "");
	if (!said || (known && state === "accepted")) return false;
	/** @type {Entry} */
	const entry = known ?? { event, kind: "user", what: "Instruction", detail: "", said };
	if (!known) folding.entries.push(entry);
	folding.instructions.set(cause, entry);
	const isDropped = state === "dropped";
	Object.assign(entry, { how: joined(actorOf(event), state, isDropped && prose(data?.reason, subject)), tone: isDropped ? "bad" : undefined });
	folding.nextPrompt = isDropped || subject === "context" ? undefined : entry;
	touch(folding, entry);
	return true;
}

/** Leaves out the words of a run's prompt if an instruction already shows them. @param {Folding} folding @param {Entry} entry */
function notePrompt(folding, entry) {
	const isRepeat = entry.said?.trim() === folding.nextPrompt?.said?.trim();
	if (isRepeat) Object.assign(entry, { kind: "run", what: "Run started", said: "" });
	folding.nextPrompt = undefined;
}

/** Adds any other entry. @param {Folding} folding @param {Entry} entry @param {AgentEvent | undefined} previous */
function addNote(folding, entry, previous) {
	const { entries, started, calls, subagents, reply } = folding;
	const { event } = entry;
	const phase = phaseOf(event);
	const isRepeat = event.type === "run.finished" && reply?.event.run === event.run && reply?.said?.endsWith(entry.said ?? "");
	entries.push(isRepeat ? { ...entry, said: "" } : entry);
	if (phase === "paused") {
		// A pause takes effect when it holds a call, so the call comes first.
		const call = calls.get(event.cause) ?? calls.get(previous?.id);
		if (call) call.isHeld = true;
		touch(folding, call);
		folding.pause = event;
		folding.hasPaused ||= event.subject === "paused";
	} else if (phase === "resumed" || event.type === "run.cancelled" || event.type === "session.ended") {
		endPause(folding);
	}
	const subagent = event.type === "run.started" && subagents.get(event.cause);
	if (subagent) touch(folding, Object.assign(subagent, { ownRun: event.run, isOver: false }));
	if (/^(run\.(finished|failed|cancelled)|session\.ended)$/.test(event.type)) {
		const unfinished = [...started.values(), ...subagents.values()];
		for (const open of unfinished) if (!open.isOver) touch(folding, open);
		touchDrafts(folding);
		abandon(unfinished, event);
		interruptDrafts(folding.drafts, event);
	}
}

/** @param {Folding} folding */
function endPause(folding) {
	for (const call of folding.calls.values()) {
		if (call.isHeld) touch(folding, call);
		call.isHeld = false;
	}
	folding.pause = undefined;
}

/** Returns the run whose events show that a call or a subagent is still at work. @param {Entry} entry */
const runOf = ({ ownRun, event }) => ownRun ?? event.run;

/** Leaves out the pause, calls and subagents of the epochs before a `session.started` (R4960). @param {Folding} folding @param {number} epoch */
function restart(folding, epoch) {
	const { calls, subagents, runEpochs, pause } = folding;
	folding.restart = epoch;
	if (pause && (pause.epoch ?? 0) < epoch) endPause(folding);
	for (const entry of [...calls.values(), ...subagents.values()]) {
		const heardIn = runEpochs.get(runOf(entry)) ?? entry.event.epoch ?? 0;
		if (entry.end || entry.isOver || entry.isLeft || heardIn >= epoch) continue;
		entry.isLeft = true;
		touch(folding, entry);
	}
}

/** Brings back the calls and subagents of a run that goes on in a later epoch, as after a hand-over. @param {Folding} folding @param {AgentEvent} event */
function takeOver(folding, event) {
	for (const entry of [...folding.started.values(), ...folding.subagents.values()]) {
		if (!entry.isLeft || runOf(entry) !== event.run) continue;
		const isNewRun = event.type === "run.started" && event.cause !== entry.event.id;
		entry.isOver ||= isNewRun; // which only has the old one's name
		entry.isLeft = false;
		touch(folding, entry);
	}
}

/** Applies what an event says about the work of earlier epochs. @param {Folding} folding @param {AgentEvent} event */
function noteEpoch(folding, event) {
	const { type, run, epoch = 0 } = event;
	if (run && !passive.test(type) && folding.runEpochs.get(run) !== epoch) {
		folding.runEpochs.set(run, epoch);
		takeOver(folding, event);
	}
	if (type === "session.started" && epoch > folding.restart) restart(folding, epoch);
}

/** Ends what the end of a run or session leaves open. Subagents can outlive the run that started them. @param {Entry[]} unfinished @param {AgentEvent} end */
function abandon(unfinished, end) {
	for (const entry of unfinished) {
		const isOfRun = entry.kind === "subagent" ? !!end.run && entry.ownRun === end.run : entry.event.run === end.run;
		entry.isOver ||= end.type === "session.ended" || isOfRun;
		if (entry.isOver && entry.tone === "open") Object.assign(entry, { tone: undefined, how: "no answer" });
	}
}

/** @param {Folding} folding */
function touchDrafts(folding) {
	for (const { entry } of folding.drafts.values()) touch(folding, entry);
}

/** A rejection names only its command, which no page of events has. @param {Folding} folding */
const openQuestions = ({ started }) => [...started.values()].filter(({ kind, tone }) => kind === "asked" && tone === "open").map(({ event }) => event);

/** @param {Folding} folding @param {AgentEvent} event */
function addEvent(folding, event) {
	const { entries, started, drafts, previous } = folding;
	folding.previous = event;
	if ((event.epoch ?? 0) !== (previous?.epoch ?? 0)) {
		touchDrafts(folding);
		dropDrafts(drafts);
	}
	if (isPiece(event)) {
		const reply = addPiece(drafts, event);
		if (reply) entries.push(reply);
		touch(folding, drafts.get(messageKey(event))?.entry);
		return;
	}
	if (addInstruction(folding, event) || isSkipped(event) || (!folding.showsDebug && isDebugOnly(event))) return;
	const asked = endingTypes.includes(event.type) && started.get(keyOf("question", event.subject));
	if (asked) {
		settle(asked, event);
		touch(folding, asked);
		return;
	}
	const [entry, key] = entryOf(event);
	if (event.type === "control.rejected") entry.detail = prose(withLabels(entry.detail, openQuestions(folding)));
	if (event.type === "run.started") notePrompt(folding, entry);
	touch(folding, started.get(key)); // a question may dispute an earlier one
	if (entry.kind === "asked") addQuestion(folding, entry, key);
	else if (entry.kind === "reply") addReply(folding, entry);
	else if (key) addStep(folding, entry, key);
	else addNote(folding, entry, previous);
	touch(folding, entry);
}

/** @param {boolean} showsDebug @returns {Folding} */
export const newFolding = (showsDebug) => ({
	showsDebug, entries: [], started: new Map(), calls: new Map(), subagents: new Map(), unended: new Map(), drafts: new Map(),
	instructions: new Map(), restart: 0, runEpochs: new Map(), changed: new Set(),
});

/** Adds the next events, and returns the entries that they may have changed. @param {Folding} folding @param {AgentEvent[]} events oldest first */
export function foldOn(folding, events) {
	folding.changed = new Set();
	for (const event of events) {
		addEvent(folding, event);
		noteEpoch(folding, event);
	}
	for (const entry of folding.changed) if (entry.kind === "tool" || entry.kind === "subagent") conclude(entry);
	return folding.changed;
}

/** @param {AgentEvent[]} events oldest first @returns {Entry[]} oldest first */
export function fold(events, showsDebug = false) {
	const folding = newFolding(showsDebug);
	foldOn(folding, events);
	return folding.entries;
}

/** Reports whether an entry starts a run that is no subagent's. If the trigger is hidden, only a subagent's has a cause. @param {Entry} entry */
function isTurn({ event: { type, cause, data } }) {
	return type === "run.started" && (data?.trigger ? data.trigger !== "agent" : !cause);
}

/**
 * Returns a row's run, or an open one that the page shows to have followed it: rows come later than events (R4366).
 * @param {string} rowRun @param {AgentEvent[]} events oldest first
 */
export function currentRun(rowRun, events) {
	const ended = new Set();
	/** @type {string | undefined} */
	let next;
	for (let i = events.length - 1; i >= 0; i--) {
		const { type, run } = events[i];
		const isStart = type === "run.started";
		if (/^run\.(finished|failed|cancelled)$/.test(type)) ended.add(run);
		else if (run !== rowRun) next ??= isStart && !ended.has(run) ? run : undefined;
		else if (isStart || !(ended.has(run) || passive.test(type))) return next ?? rowRun;
		if (next && ended.has(rowRun)) return next;
	}
	return rowRun;
}

/**
 * Returns the run that stops a subagent which is still at work, if there is one (R4662).
 * The adapter refuses the run that started it once another turn has followed.
 * @param {Entry[]} entries @param {boolean} isCodingTool
 */
export function runToStop(entries, isCodingTool) {
	const open = entries.findLast(({ kind, tone }) => kind === "subagent" && tone === "open");
	if (!open || open.ownRun) return open?.ownRun;
	const turn = isCodingTool ? entries.findLast(isTurn) : undefined;
	return (turn ?? open).event.run;
}
