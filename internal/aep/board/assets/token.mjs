// Keeps the token for the tab, or for the device if the user asks.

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

export let token = stored(() => sessionStorage.getItem(key) ?? localStorage.getItem(key)) ?? "";

/** Returns the token that the device keeps, which may be another tab's. */
export const keptToken = () => stored(() => localStorage.getItem(key)) ?? "";

/** Reports whether the token outlives the tab. */
export const isKept = () => token !== "" && keptToken() === token;

/** Uses a token in this tab. Another one that the device keeps stays. @param {string} value */
export function setToken(value) {
	token = value;
	stored(() => sessionStorage.setItem(key, value));
}

/** @param {boolean} keep */
export function keepToken(keep) {
	stored(() => (keep ? localStorage.setItem(key, token) : localStorage.removeItem(key)));
}

export function forgetToken() {
	if (isKept()) keepToken(false);
	token = "";
	stored(() => sessionStorage.removeItem(key));
}
