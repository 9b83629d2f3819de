// Keeps the token for the tab, or for the device if the user asks.

import { digest } from "./digest.mjs";

// Relays behind one proxy share an origin.
const key = `sluice-board:${location.pathname}`;

/** Returns undefined where the browser forbids storage. @template T @param {() => T} use */
export function stored(use) {
	try {
		return use();
	} catch {
		return undefined;
	}
}

const storedToken = () => stored(() => sessionStorage.getItem(key) ?? localStorage.getItem(key)) ?? "";

/** Why the sign-in of the tab's previous document has ended, if it has. It is empty after a sign-out. @type {string | undefined} */
export const endedBecause = stored(() => history.state?.endedBecause);

export let token = endedBecause === undefined ? storedToken() : "";

/** Tells sign-ins apart without revealing their tokens. */
export const signInID = () => digest({ token });

/** Reports whether the token has been removed or replaced while the page was not running. */
export const isTokenOutdated = () => token !== storedToken();

/** Returns the token that the device keeps, which may be another tab's. */
export const keptToken = () => stored(() => localStorage.getItem(key)) ?? "";

/** Reports whether the token outlives the tab. */
export const isKept = () => token !== "" && keptToken() === token;

/** The tab has no copy of a token that the device keeps. So a sign-out also reaches a tab that is not loaded. */
export function placeToken() {
	stored(() => (token && !isKept() ? sessionStorage.setItem(key, token) : sessionStorage.removeItem(key)));
}

/** Uses a token in this tab. Another one that the device keeps stays. @param {string} value */
export function setToken(value) {
	token = value;
	placeToken();
}

/** Starts or ceases to keep this tab's token. Only starting replaces another tab's. @param {boolean} keep */
export function keepToken(keep) {
	if (keep) stored(() => localStorage.setItem(key, token));
	else if (isKept()) stored(() => localStorage.removeItem(key));
	placeToken();
}

export function forgetToken() {
	keepToken(false);
	setToken("");
}
