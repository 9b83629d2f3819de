// The sign-in form, and signing out.

import { readCredential } from "./credential.mjs";
import { endSignedOutDevice } from "./device.mjs";
import { find, setText } from "./dom.mjs";
import { isInstalled } from "./subscription.mjs";
import { forgetToken, isKept, keepToken, setToken, token } from "./token.mjs";

/** @param {string} selector */
const input = (selector) => /** @type {HTMLInputElement} */ (find(selector));

/** Drops the token, and asks for one. @param {string} problem */
export function askForToken(problem) {
	forgetToken();
	void endSignedOutDevice();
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

// An installed page on iOS shares no storage with the browser, and no link opens it.
find("#paste-sign-in").hidden = !isInstalled || !navigator.clipboard?.readText;
input("#token-keep").checked = isInstalled;
find("#paste-sign-in").onclick = async () => {
	input("#token").value = await navigator.clipboard.readText().catch(() => "");
	if (input("#token").value) input("#token").form?.requestSubmit();
	else askForToken("Nothing was pasted. Open the board in the browser, tap the bell, and choose “Copy sign-in”.");
};

input("#keep").onchange = () => {
	keepToken(input("#keep").checked);
	void endSignedOutDevice();
};
find("#sign-out").onclick = async () => {
	forgetToken();
	keepToken(false);
	await endSignedOutDevice();
	location.replace(location.pathname + location.search); // a new document holds nothing of the fleet
};
