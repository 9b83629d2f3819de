// The sign-in form, and signing out.

import { readCredential } from "./credential.mjs";
import { find, setText } from "./dom.mjs";
import { forgetToken, isKept, keepToken, setToken, token } from "./token.mjs";

/** @param {string} selector */
const input = (selector) => /** @type {HTMLInputElement} */ (find(selector));

/** Drops the token, and asks for one. @param {string} problem */
export function askForToken(problem) {
	forgetToken();
	find("#sign-in").hidden = false;
	setText(find("#token-error"), problem);
	showAccount();
	input("#token").focus();
}

export function showAccount() {
	find("#sign-out").hidden = find("#keep-label").hidden = !token;
	input("#keep").checked = isKept();
}

/** @param {() => void} signedIn */
export function onSignIn(signedIn) {
	find("#sign-in").onsubmit = (event) => {
		event.preventDefault();
		const given = readCredential(input("#token").value);
		input("#token").value = "";
		if (given.token === undefined) return askForToken(given.problem);
		setToken(given.token);
		if (input("#token-keep").checked) keepToken(true);
		find("#sign-in").hidden = true;
		signedIn();
	};
}

input("#keep").onchange = () => keepToken(input("#keep").checked);
find("#sign-out").onclick = () => {
	forgetToken();
	keepToken(false);
	location.replace(location.pathname + location.search); // a new document holds nothing of the fleet
};
