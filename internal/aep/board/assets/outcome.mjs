// Says what has become of a question, and of this page's answer to it.

import { addresseesText } from "./addressees.mjs";
import { isInDoubt } from "./commands.mjs";
import { inConflict } from "./consent.mjs";
import { describeChoice, describeEnding } from "./ending.mjs";
import { endsRound } from "./kept.mjs";
import { takesCommand } from "./prompt.mjs";
import { endingOf, isAddressedToOthers } from "./questions.mjs";
import { codingTools, isForOthers, relay } from "./rows.mjs";
import { isKept, record } from "./wire.mjs";

/** @import {Ending, Question} from "./questions.mjs" */
/** @typedef {{tone: "good" | "warn" | "pending" | "plain", text: string}} Outcome */

export const respond = "control.attention.respond";

/** Returns this page's command that the agent took as the answer. @param {Question} question @param {Ending} ending */
function winner({ attempts }, ending) {
	const answered = ending["attention.answered"];
	const named = attempts.find(({ event }) => event.id === answered?.cause || event.id === ending["attention.resolved"]?.cause);
	if (named || answered?.data?.via === "oob") return named;
	// Not every agent names the command as the cause.
	const namesAnother = answered?.cause && answered.cause !== answered.subject;
	return namesAnother ? undefined : attempts.find(({ state }) => state === "accepted");
}

/**
 * Reports whether an ending that names no answer of this page proves that none was applied.
 * The adapter records an answer before it applies it, which other agents need not do (R2873).
 * @param {Ending} ending @param {string} agent
 */
export function provesUnapplied(ending, agent) {
	if (codingTools.has(agent)) return Object.keys(ending).length > 0;
	return !!ending["attention.timeout"] && !ending["attention.answered"];
}

/** @param {Question} question @returns {Outcome} */
function closed(question) {
	const ending = endingOf(question);
	const resolved = ending["attention.resolved"];
	const isAnswered = ending["attention.answered"] || resolved?.data?.resolution === "answered";
	const words = `${describeEnding(question.event, ending) || "No longer open"}.`;
	const mine = winner(question, ending);
	// Its words say whether the answer was taken, or was lost after all.
	if (mine && isKept(question.event.session) && ending["attention.answered"]) return { tone: resolved?.sluicereason ? "warn" : "good", text: words };
	const isLateDeny = endsRound(resolved) && record(mine?.event.data?.answer).option === "deny"; // it counts for the next round (R5029)
	const isEffective = isLateDeny || (resolved && (resolved.data?.resolution ?? "answered") === "answered");
	if (mine && isEffective) {
		const option = describeChoice(question.event, mine.event);
		return { tone: "good", text: `Your answer has taken effect${option && `: ${option}`}.` };
	}
	if (mine && !resolved && !ending["attention.timeout"]) return accepted;
	if (!question.attempts.length) return { tone: "plain", text: words };
	if (isAnswered && !mine) return { tone: "warn", text: `Somebody else was first. ${words}` };
	const isUnapplied = !mine && provesUnapplied(ending, question.event.agent);
	if (question.attempts.some(isInDoubt) && !isUnapplied) return { tone: "warn", text: `Your answer may have been applied. ${words}` };
	if (resolved || ending["attention.timeout"]) return { tone: "warn", text: `Your answer was not applied. ${words}` };
	// A row may be far ahead of its session's events (R4031).
	if (question.lookup !== "done") return { tone: "pending", text: `${words} Finding out how it ended…` };
	return { tone: "warn", text: `${words} The agent has not said how it ended.` };
}

/** @type {Outcome} */
const accepted = { tone: "pending", text: "Accepted. Waiting for the agent to act…" };

// The relay cannot tell an agent that has gone from one that is back and silent (R2461).
const mayBeUnclaimed = " If it still runs, it may have reconnected without claiming its session.";

/** Says why this page cannot answer an open question, if so. @param {Question} question */
function obstacle(question) {
	const { event, row } = question;
	const stale = question.stale && !question.superseded; // the new run may still take an answer
	if (stale && row.heard) return "The question has expired, and its agent is not connected.";
	const machine = row.host || "The agent’s machine";
	const doubt = codingTools.has(row.agent) ? "" : mayBeUnclaimed;
	if (stale) return `${machine} is offline. Its agent may still wait for this answer.${doubt}`;
	const names = isAddressedToOthers(question) || (!relay.mayControl && !inConflict(question)) ? addresseesText(event) : "";
	if (names) return `Waiting for ${names}.`;
	if (row.owner && (isForOthers(row) || !relay.mayControl)) return `Waiting for ${row.owner}.`;
	if (!takesCommand(event)) return addresseesText(event) ? `Waiting for ${addresseesText(event)} to answer in the application.` : "Answer in the agent’s terminal.";
	if (!relay.mayControl) return "Waiting for an answer.";
	if (!event.data && !inConflict(question) && !isKept(row.session)) return "The question cannot be shown here. Answer in the agent’s terminal.";
	if (!row.connected) return `${machine} seems to be offline, so its agent cannot take an answer.${doubt}`;
	return row.commands && !row.commands.includes(respond) ? "This agent takes no answers from here." : "";
}

/** Returns what a card shows in place of its buttons, if anything. @param {Question} question @returns {Outcome | undefined} */
export function outcomeOf(question) {
	if (question.replaced && !question.attempts.length) return { tone: "warn", text: "Another text has replaced this one. It has a card of its own." };
	if (question.closedAt) return closed(question);
	const state = question.attempts.at(-1)?.state;
	if (state === "sending") return { tone: "pending", text: "Sending…" };
	if (state === "accepted") return accepted;
	const why = obstacle(question);
	return why ? { tone: "plain", text: why } : undefined;
}
