import { run } from "./client.mjs";

// Lines are posted one after the other, so that they keep their order.
/** @type {Promise<unknown>} */
let posted = Promise.resolve();
/** @param {object} line */
const print = (line) => {
	const body = JSON.stringify(line);
	posted = posted.then(() => fetch("lines", { method: "POST", body }));
};
const settings = await (await fetch("settings")).json();
print({ event: "page", text: location.origin });
run(WebSocket, settings, print);
