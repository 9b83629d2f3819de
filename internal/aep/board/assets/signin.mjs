// The sign-in form, and signing out.

import { find, setText } from "./dom.mjs";
import { forgetToken, isKept, isWellFormed, keepToken, setToken, token } from "./token.mjs";

/** @param {string} selector */
const input = (selector) => /** @type {HTMLInputElement} */ (find(selector));

/** Drops the token, and asks for one. @param {string} reason */
export function askForToken(reason) {
	forgetToken();
	find("#sign-in").hidden = false;
	setText(find("#token-error"), reason && `The token was refused: ${reason}`);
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
		const value = input("#token").value.trim();
		input("#token").value = "";
		if (!isWellFormed(value)) return askForToken("it may have only printable ASCII characters");
		setToken(value);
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
