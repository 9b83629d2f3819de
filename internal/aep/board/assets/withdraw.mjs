// Withdraws kept questions, by a Stop for each one's own session (R5022).

import { newCommand, problemOf, sendCommand } from "./commands.mjs";
import { element } from "./content.mjs";
import { setText } from "./dom.mjs";
import { visible } from "./format.mjs";
import { announce } from "./paint.mjs";

/** @import {Command} from "./commands.mjs" */

const maxUnderWay = 16; // so that each is acknowledged in time, however many there are

/**
 * Withdraws questions, a few at a time. The relay accepts a command only once it has taken effect.
 * @param {string[]} sessions the questions' own @param {() => void} [changed]
 * @returns {Command[]} one for each, which is "sending" while it waits for its turn
 */
export function withdraw(sessions, changed) {
	const commands = sessions.map((session) => newCommand("control.cancel", { session, data: { scope: "session" } }));
	const waiting = commands.values();
	const sendNext = () => {
		const command = waiting.next().value;
		if (!command) return;
		command.changed = () => {
			if (command.state === "sending") return;
			command.changed = changed;
			changed?.();
			sendNext();
		};
		sendCommand(command);
	};
	for (let i = 0; i < maxUnderWay; i++) sendNext();
	return commands;
}

/**
 * Withdraws one question once the user has confirmed that. The dialog stays until it is done, and says why if it fails.
 * @param {string} session the question's own @param {string} key its key @param {boolean} isAnswered it has an answer that no worker has taken
 */
export function askToWithdraw(session, key, isAnswered) {
	const effect = isAnswered ? "It is already allowed, but no worker has taken that answer, and none will." : "No worker will get an answer.";
	const words = element("p", "", ["Withdraw ", element("bdi", "strong", [visible(key) || "this question"]), `? ${effect}`]);
	const [cancel, confirm] = [element("button", "", ["Cancel"]), element("button", "danger", ["Withdraw"])];
	const result = element("p", "result error");
	result.role = "alert";
	const dialog = /** @type {HTMLDialogElement} */ (element("dialog", "withdrawal card", [words, result, element("div", "buttons", [cancel, confirm])]));
	dialog.ariaLabel = "Withdraw a question";
	dialog.onclose = () => dialog.remove();
	cancel.onclick = () => dialog.close();
	confirm.onclick = ({ detail }) => {
		if (detail > 1) return; // the second half of the double tap that has opened the dialog
		setText(cancel, "Close");
		cancel.focus();
		confirm.toggleAttribute("disabled", true);
		const [command] = withdraw([session], () => {
			setText(result, problemOf([command]));
			confirm.toggleAttribute("disabled", false);
			if (command.state !== "accepted") return;
			dialog.close();
			announce("The question is withdrawn.");
		});
	};
	document.body.append(dialog);
	dialog.showModal();
}
