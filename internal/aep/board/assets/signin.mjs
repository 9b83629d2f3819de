// The sign-in form, and signing out.

import { readCredential } from "./credential.mjs";
import { endSignedOutDevice } from "./device.mjs";
import { find, setText } from "./dom.mjs";
import { forgetDrafts } from "./drafts.mjs";
import { isInstalled } from "./subscription.mjs";
import { forgetToken, isKept, isTokenOutdated, keepToken, placeToken, setToken, signInID, token } from "./token.mjs";

const signOuts = new BroadcastChannel(`sluice-board-sign-out:${location.pathname}`);

let keepsOnceAccepted = false;

/** @param {string} selector */
const input = (selector) => /** @type {HTMLInputElement} */ (find(selector));

function forgetSignIn() {
	forgetToken();
	forgetDrafts();
}

/**
 * Drops the token and all that it has read. The next document says why, and asks for a token even if the device keeps another.
 * @param {string} endedBecause @param {string} [address] of that document
 */
export function endAccess(endedBecause, address) {
	forgetSignIn();
	document.body.hidden = true;
	history.replaceState({ endedBecause }, "", address);
	location.reload();
}

const startAfresh = () => endAccess("", location.pathname + location.search);

/** Drops the token, and asks for one. @param {string} problem */
export function askForToken(problem) {
	keepsOnceAccepted = false;
	forgetSignIn();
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

/** Keeps the token if the form has asked for that. Before the relay has accepted it, a typing error would replace a good one. */
export function noteAccepted() {
	if (!keepsOnceAccepted) return;
	keepsOnceAccepted = false;
	keepToken(true);
	showAccount();
}

/** @param {() => void} signedIn */
export function onSignIn(signedIn) {
	find("#sign-in").onsubmit = (event) => {
		event.preventDefault();
		const given = readCredential(input("#token").value);
		input("#token").value = "";
		if (given.token === undefined) return askForToken(given.problem);
		setToken(given.token);
		keepsOnceAccepted = input("#token-keep").checked;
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
	const ended = signInID();
	forgetSignIn();
	signOuts.postMessage(ended);
	await endSignedOutDevice();
	startAfresh();
};
signOuts.addEventListener("message", ({ data }) => {
	if (data === signInID()) startAfresh();
});

// Another tab may have begun or ceased to keep this tab's token.
addEventListener("storage", () => {
	placeToken();
	showAccount();
});
addEventListener("pageshow", ({ persisted }) => persisted && isTokenOutdated() && location.reload());
