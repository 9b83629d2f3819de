// Action buttons and the dialog that confirms them.

import { request } from "./api.mjs";
import { find, renderList, setText } from "./dom.mjs";

/** @import {Action} from "./api.mjs" */

const dialog = /** @type {HTMLDialogElement} */ (find("#confirm"));
const input = /** @type {HTMLInputElement} */ (find("#confirm-input"));
const ok = /** @type {HTMLButtonElement} */ (find("#confirm-ok"));
const cancel = find("#confirm-cancel");
const resultTime = 15_000;

let opened = 0; // counts dialogs, so that a late answer leaves a newer one alone
let accesses = 0; // counts the ends of access, so that a late answer does not reach the next operator
let resultTimer = 0;

/** Removes what the operator's actions have shown, and ignores the answers that are still to come. */
export function forgetActions() {
	accesses++;
	dialog.close();
	showResult("");
	setText(find("#confirm-text"), "");
	setText(find("#confirm-error"), "");
}

/** @param {HTMLElement} parent @param {Action[]} [actions] */
export function showActions(parent, actions = []) {
	// Keys count from the right, so that Ban keeps the focus when it turns into Unban.
	renderList(parent, "action", actions, (_, i) => actions.length - i, (button, action) => {
		button.dataset.action = action.name;
		setText(button, action.label);
		button.onclick = () => ask(action);
	});
}

/** @param {Action} action */
function ask(action) {
	opened++;
	showResult("");
	setText(find("#confirm-title"), action.label);
	setText(find("#confirm-text"), action.confirm);
	setText(find("#confirm-field span"), action.input ?? "");
	find("#confirm-field").hidden = input.disabled = !action.input;
	input.value = "";
	showProgress(action, false);
	find("#confirm-form").onsubmit = (event) => {
		event.preventDefault();
		void run(action);
	};
	dialog.showModal();
	(action.input ? input : cancel).focus();
}

/** @param {Action} action @param {boolean} running */
function showProgress(action, running, error = "") {
	ok.disabled = running;
	setText(ok, running ? "Working…" : action.label);
	setText(cancel, running ? "Close" : "Cancel");
	setText(find("#confirm-error"), error);
}

/** @param {Action} action */
async function run(action) {
	const id = opened;
	const access = accesses;
	const stillOpen = () => dialog.open && id === opened;
	showProgress(action, true);
	try {
		/** @type {{message: string}} */
		const result = await request(`actions/${action.name}`, { target: action.input ? input.value.trim() : (action.target ?? "") });
		if (access !== accesses) return;
		if (stillOpen()) dialog.close();
		showResult(result.message);
	} catch (error) {
		if (access !== accesses) return;
		const { message } = /** @type {Error} */ (error);
		if (!stillOpen()) return showResult(`${action.label}: ${message}`);
		showProgress(action, false, message);
		(action.input ? input : cancel).focus();
	}
}

/** @param {string} text */
function showResult(text) {
	setText(find("#result"), text);
	clearTimeout(resultTimer);
	resultTimer = window.setTimeout(() => setText(find("#result"), ""), resultTime);
}

cancel.onclick = () => dialog.close();
