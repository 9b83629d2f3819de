// Sends commands, and follows each to its acknowledgement and its outcome.

import { send } from "./link.mjs";
import { repaint } from "./paint.mjs";
import { now } from "./rows.mjs";
import { remember, text } from "./wire.mjs";

/** @import {AgentEvent, Refusal} from "./wire.mjs" */

/**
 * @typedef {object} Command
 * @property {AgentEvent} event
 * @property {"sending" | "accepted" | "refused" | "unconfirmed"} state
 * @property {string} reason why it was refused
 * @property {AgentEvent} [outcome] the latest other event that it caused
 */

const acknowledgeWithin = 10_000; // AEP-0004
const retryAfter = 1000;
const maxCommands = 256;
// Refusals that pass by themselves. A retry has the same ID, so the agent acts once.
const passing = ["unavailable", "unconfirmed"];
const explanations = new Map([
	["no-route", "the agent is not connected"],
	["unsupported", "the agent does not accept this command"],
	["unauthorized", "this token may not send this command"],
	["invalid", "the agent found it invalid, or no longer needs it"],
	["busy", "the agent is busy"],
	["refused", "the agent did not say why"],
]);

/** @type {Map<string, Command>} by ID */
const commands = new Map();

// Pages on plain HTTP have no crypto.randomUUID.
const newID = () => Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join("");

/** @param {string} type @param {Partial<AgentEvent> & {capture?: string}} fields */
export function sendCommand(type, fields) {
	const event = { aep: "0.1", id: newID(), type, time: new Date(now()).toISOString(), source: "urn:sluice:board", agent: "board", ...fields };
	/** @type {Command} */
	const command = { event, state: "sending", reason: "" };
	remember(commands, event.id, command, maxCommands);
	send(event);
	setTimeout(() => {
		if (command.state === "sending") command.state = "unconfirmed";
		repaint();
	}, acknowledgeWithin);
	repaint();
	return command;
}

/** Repeats the commands whose acknowledgement may have been lost with the connection. */
export const resendCommands = () => commands.forEach(resend);

/** @param {Command} command */
function resend(command) {
	if (command.state === "sending") send(command.event);
}

/** @param {Command} command @param {string} code @param {string} detail */
function refuse(command, code, detail) {
	const explanation = explanations.get(code);
	command.state = "refused";
	command.reason = code === "no-route" || !detail ? explanation ?? (code || "no reason was given") : detail;
}

/** Takes the relay's refusal of a command. @param {Refusal} refusal */
export function noteRefusal({ cause = "", code, detail = "" }) {
	const command = commands.get(cause);
	if (!command || command.state === "accepted") return;
	if (passing.includes(code)) setTimeout(resend, retryAfter, command);
	else refuse(command, code, detail);
	repaint();
}

/** Takes any event, and notes what it says of a command. @param {AgentEvent} event */
export function noteEffect(event) {
	const command = commands.get(event.cause ?? "");
	if (!command || command.event.session !== event.session) return;
	if (event.type === "control.rejected") refuse(command, text(event.data?.reason), text(event.data?.detail));
	else command.state = "accepted";
	if (!event.type.startsWith("control.")) command.outcome = event;
	repaint();
}

/** Says why a command has had no effect, if that is known. @param {Command | undefined} command */
export function problemOf(command) {
	if (command?.state === "refused") return `Refused: ${command.reason.replace(/\.$/, "")}.`;
	return command?.state === "unconfirmed" ? "The agent has not confirmed this. It may still act on it." : "";
}
