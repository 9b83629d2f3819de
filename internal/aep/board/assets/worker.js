// The service worker. It shows each push and the end of its subscription, and opens the board on a tap.
// It has no token and no cache, and cannot answer a question.

const worker = /** @type {ServiceWorkerGlobalScope} */ (/** @type {unknown} */ (self));
const board = new URL("..", worker.location.href);

/** @param {unknown} value */
const text = (value) => (typeof value === "string" ? value : "");

/** @param {PushMessageData | null} data @returns {Record<string, unknown>} */
function read(data) {
	try {
		return Object(data?.json());
	} catch {
		return {};
	}
}

/** Keeps only the parts of a fragment that name a place, so that no push can sign anybody in. @param {string} fragment */
function placeIn(fragment) {
	const given = [...new URLSearchParams(fragment.slice(1))];
	return String(new URLSearchParams(given.filter(([name]) => ["session", "question", "fleet"].includes(name))));
}

/** Returns a board that is open. It is outside the worker's scope, so the worker cannot navigate it. */
async function findBoard() {
	const pages = await worker.clients.matchAll({ type: "window", includeUncontrolled: true });
	return pages.find(({ url }) => new URL(url).pathname === board.pathname);
}

/** Only a page has the token that registers a new subscription. It then closes this notice (R2886). */
async function askForRenewal() {
	const options = { body: "Open the board to turn them on again.", tag: "subscription", icon: "icon-192.png", requireInteraction: true };
	await worker.registration.showNotification("Sluice’s notifications have stopped", options);
	const page = await findBoard();
	page?.postMessage({ renew: true });
}

/** Shows a place in a page that is open, or else in a new one. @param {string} place */
async function openBoard(place) {
	const page = await findBoard();
	page?.postMessage({ place });
	const focused = await page?.focus().catch(() => undefined);
	if (!focused) await worker.clients.openWindow(board.href + (place && `#${place}`));
}

// No page depends on the previous version.
worker.addEventListener("install", () => void worker.skipWaiting());

// Safari ends a subscription whose pushes show nothing, so an unreadable one is shown too.
worker.addEventListener("push", (event) => {
	const { title, body, tag, fragment } = read(event.data);
	const place = placeIn(text(fragment));
	// A second count or test replaces the first, and must ring again. A question's copy must not.
	const renotify = !place && text(tag) !== "";
	const options = { body: text(body), tag: text(tag), renotify, icon: "icon-192.png", data: place };
	event.waitUntil(worker.registration.showNotification(text(title) || "Sluice has news", options));
});

worker.addEventListener("pushsubscriptionchange", (event) => event.waitUntil(askForRenewal()));

worker.addEventListener("notificationclick", (event) => {
	event.notification.close();
	event.waitUntil(openBoard(text(event.notification.data)));
});
