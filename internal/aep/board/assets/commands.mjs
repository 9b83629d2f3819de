// Sends commands, and follows each to its acknowledgement and its outcome.

import { send } from "./link.mjs";
import { repaint } from "./paint.mjs";
import { now } from "./rows.mjs";
import { isCommand, isKept, remember, text } from "./wire.mjs";

/** @import {AgentEvent, Refusal} from "./wire.mjs" */

/**
 * @typedef {object} Command
 * @property {AgentEvent} event
 * @property {"sending" | "accepted" | "refused" | "unconfirmed" | "lost"} state lost is an unconfirmed one that has proved to have had no effect
 * @property {string} reason why it, or its latest copy, was refused
 * @property {boolean} [differs] the agent has asked something other than its digest says
 * @property {number} copies how many were sent that the relay has not turned back
 * @property {AgentEvent} [outcome] the latest other event that it caused
 * @property {() => void} [changed] is called when its state or its outcome may have changed
 */

export const acknowledgeWithin = 10_000; // AEP-0004
const retryAfter = 1000;
const maxCommands = 256;
// Refusals that pass by themselves. A retry has the same ID, so the agent acts once.
const passing = ["unavailable", "unconfirmed"];
const explanations = new Map([
	["no-route", "the agent is not connected, or has reconnected without claiming its session"],
	["unsupported", "the agent does not accept this command"],
	["unauthorized", "this token may not send this command"],
	["invalid", "the agent found it invalid, or no longer needs it"],
	["unavailable", "the relay could not pass it on"],
	["busy", "the agent is busy"],
	["refused", "the agent did not say why"],
]);
const notAsked = "the question is for other people; you can still stop the session";
const textWithheld = "the question’s text is above the capture ceiling of the token that answered. That token needs a higher ceiling, or the asker must publish at a lower capture level";
const questionDiffers = "the agent asked something other than the text that was shown, so it did not use the answer";
const tooLateToWithdraw = "the question had already ended. If it was allowed, a worker may have taken that answer";

/** @type {Map<string, Command>} by ID */
const commands = new Map();

// Pages on plain HTTP have no crypto.randomUUID.
const newID = () => Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");

/** Returns a command for sendCommand. @param {string} type @param {Partial<AgentEvent>} fields @returns {Command} */
export function newCommand(type, fields) {
	const event = { aep: "0.1", id: newID(), type, time: new Date(now()).toISOString(), source: "urn:sluice:board", agent: "board", ...fields };
	return { event, state: "sending", reason: "", copies: 0 };
}

/** @param {Command} command */
export function sendCommand(command) {
	remember(commands, command.event.id, command, maxCommands);
	sendCopy(command);
	setTimeout(giveUp, acknowledgeWithin, command);
	repaint();
}

/** Repeats the commands whose acknowledgement may have been lost with the connection. */
export const resendCommands = () => commands.forEach(sendCopy);

/** @param {Command} command */
function sendCopy(command) {
	if (command.state !== "sending") return;
	const isSent = send(command.event);
	if (isSent) command.copies++;
}

/** @param {Command} command */
function report(command) {
	command.changed?.();
	repaint();
}

/** @param {Command} command */
function giveUp(command) {
	if (command.state !== "sending") return;
	if (command.copies > 0) command.state = "unconfirmed";
	else refuse(command, explain("unavailable", ""), false);
	report(command);
}

/** A refusal speaks for one copy only (R1754). @param {Command} command @param {string} reason @param {boolean} hasOtherCopy */
function refuse(command, reason, hasOtherCopy) {
	command.state = hasOtherCopy ? "unconfirmed" : "refused";
	command.reason = reason.replace(/\.$/, "");
}

/** @param {string} code @param {string} detail */
const explain = (code, detail) => (code === "no-route" || !detail ? explanations.get(code) ?? (code || "no reason was given") : detail);

/** Says why an agent has rejected a command, at any capture level. @param {AgentEvent} event @param {string} [type] the command's */
export function explainRejection({ session, sluicereason, data }, type) {
	if (sluicereason === "question-differs") return isKept(session) ? questionDiffers : `${questionDiffers}. Answer in the agent’s terminal`;
	if (sluicereason === "question-closed" && type === "control.cancel") return tooLateToWithdraw;
	if (sluicereason === "text-withheld") return textWithheld;
	if (sluicereason === "question-closed") return "the question had closed before the answer arrived, so it was not applied";
	if (sluicereason === "not-asked") return text(data?.detail) || notAsked;
	return explain(text(data?.reason), text(data?.detail));
}

/** Takes the relay's refusal of a command. @param {Refusal} refusal */
export function noteRefusal({ cause = "", code, detail = "" }) {
	const command = commands.get(cause);
	if (!command || command.state === "accepted") return;
	if (code !== "unconfirmed") command.copies--;
	if (passing.includes(code)) setTimeout(sendCopy, retryAfter, command);
	else refuse(command, explain(code, detail), command.copies > 0);
	report(command);
}

/** Takes any event, and notes what it says of a command. @param {AgentEvent} event */
export function noteEffect(event) {
	const command = commands.get(event.cause ?? "");
	if (!command || command.event.session !== event.session || isCommand(event)) return;
	// An agent that has restarted may reject the copy of a command that it has applied.
	const hasOtherCopy = command.copies > 1;
	if (event.type !== "control.rejected") command.state = "accepted";
	else if (command.state !== "accepted" || !hasOtherCopy) refuse(command, explainRejection(event, command.event.type), hasOtherCopy);
	if (event.type === "control.rejected") command.differs ||= event.sluicereason === "question-differs";
	if (!event.type.startsWith("control.")) command.outcome = event;
	report(command);
}

/** Reports whether a command may have been applied without a word from the agent. @param {Command} command */
export const isInDoubt = ({ state }) => state === "unconfirmed";

/** Says why the last attempt has had no known effect, if that is so. @param {Command[]} attempts at the same thing, oldest first */
export function problemOf(attempts) {
	const last = attempts.at(-1);
	if (!last || last.state === "sending" || last.state === "accepted") return "";
	if (last.state === "lost") return "Your answer was not applied: the agent was offline. It is back, and still asks.";
	if (!attempts.some(isInDoubt)) return `Refused: ${last.reason}.`;
	if (!last.reason) return "The agent has not confirmed this. It may have been applied, or may still be.";
	return `This may have been applied: an earlier attempt may have reached the agent. A later one was refused: ${last.reason}.`;
}
