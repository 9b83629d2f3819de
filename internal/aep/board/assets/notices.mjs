// Closes the notifications of questions that no longer wait (R2887). The relay
// cannot do that, because each push must show something.

import { ownDevice } from "./device.mjs";
import { awaitedHere, unlisted } from "./questions.mjs";
import { relay, rows } from "./rows.mjs";
import { closeNotifications } from "./subscription.mjs";
import { isKept, text } from "./wire.mjs";

const pause = 1000;
let lookedAt = -Infinity;

/** @param {Notification} notification */
function isOutdated({ tag, data }) {
	const all = [...rows.values()];
	if (tag === "questions") return awaitedHere(all) === 0;
	const place = new URLSearchParams(text(data));
	const id = place.get("question");
	// A kept question's next round gets none unless it is news, so the first one stands for all.
	if (id !== null && isKept(place.get("session") ?? "")) return awaitedHere(all.filter((row) => row.session === place.get("session"))) === 0;
	// A question's repetition for the terminal gets no notification of its own.
	const isOpen = all.some((row) => row.session === place.get("session") && (unlisted(row) > 0 || row.questions?.some((event) => event?.id === id || event?.cause === id)));
	return id !== null && !isOpen;
}

/** Call it only when the relay has just been heard: a push may know a question that a page with a dead connection does not. */
export function closeOutdated() {
	if (!relay.live || performance.now() - lookedAt < pause) return;
	lookedAt = performance.now();
	if (ownDevice()) closeNotifications((notification) => relay.live && isOutdated(notification)).catch(() => undefined); // it looks again soon
}
