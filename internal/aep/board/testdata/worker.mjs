// Gives the worker a push and taps its notification, while only another relay's board is open.
// It prints the notification's title and the address that was opened.
import { readFileSync } from "node:fs";
import { runInNewContext } from "node:vm";

const push = process.argv[2];
/** @type {Record<string, (event: object) => void>} */
const listeners = {};
/** @type {string[]} */
const seen = [];
let notification = {};
const self = {
	location: { href: "https://relay.example/team/board/worker.js" },
	addEventListener: (/** @type {string} */ type, /** @type {() => void} */ listener) => (listeners[type] = listener),
	registration: {
		showNotification(/** @type {string} */ title, /** @type {object} */ options) {
			seen.push(title);
			notification = { ...options, close() {} };
		},
	},
	clients: { matchAll: () => [{ url: "https://relay.example/" }], openWindow: (/** @type {string} */ url) => seen.push(url) },
};
runInNewContext(readFileSync(new URL("../assets/worker.js", import.meta.url), "utf8"), { self, URL, URLSearchParams });

/** @param {string} type @param {object} event */
const dispatch = (type, event) => new Promise((waitUntil) => listeners[type]({ ...event, waitUntil }));
await dispatch("push", { data: { json: () => JSON.parse(push) } });
await dispatch("notificationclick", { notification });
console.log(JSON.stringify(seen));
