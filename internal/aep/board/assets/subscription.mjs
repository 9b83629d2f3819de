// The browser's side of notifications: its permission, the worker and the push subscription.

import { record, text } from "./wire.mjs";

/** @typedef {{endpoint: string, p256dh: string, auth: string, key: string}} Subscription key signs the relay's pushes */

const workerAddress = new URL("board/worker.js", location.href).href;
const scope = new URL(".", workerAddress).href;
const subscribeWithin = 30_000; // a browser that cannot reach its push service may never answer

/** Whether the page runs from a home screen. */
export const isInstalled = record(navigator).standalone === true || matchMedia("(display-mode: standalone)").matches;

/** Whether this is a browser tab on iOS, which gets no pushes. An iPad calls itself a Mac. */
export const needsInstalling = !isInstalled && !("PushManager" in window) && /iPhone|iPad|Macintosh/.test(navigator.userAgent) && navigator.maxTouchPoints > 1;

/** Returns why this browser cannot be notified, if it cannot. */
export function obstacle() {
	if (!isSecureContext) return "Notifications need an https address.";
	if (needsInstalling) return "On iOS, only the Home Screen gets notifications. Copy your sign-in, choose Share and “Add to Home Screen”, and paste it there.";
	if (!("serviceWorker" in navigator && "PushManager" in window && "Notification" in window)) return "This browser or private window cannot receive notifications.";
	return Notification.permission === "denied" ? "Notifications are blocked for this site. Allow them in the browser’s or the device’s settings." : "";
}

// The policy requires Trusted Types, and this is the only script address that the page may use.
const { trustedTypes } = /** @type {{trustedTypes?: {createPolicy: (name: string, rules: object) => {createScriptURL: (url: string) => string}}}} */ (/** @type {unknown} */ (window));
const trustedAddress = trustedTypes?.createPolicy("worker", { createScriptURL: () => workerAddress }).createScriptURL("") ?? workerAddress;

/** The page is outside the worker's scope, so serviceWorker.ready would never resolve. */
async function activeRegistration() {
	const registration = await navigator.serviceWorker.register(trustedAddress);
	while (!registration.active) {
		const starting = registration.installing ?? registration.waiting;
		if (!starting) throw new Error("its worker did not start");
		await new Promise((resolve) => starting.addEventListener("statechange", resolve, { once: true }));
	}
	return registration;
}

/** Ignores the worker of another application on this origin, whose scope may be wider. */
async function ownRegistration() {
	const registration = await navigator.serviceWorker?.getRegistration(scope);
	return registration?.scope === scope ? registration : undefined;
}

/** @returns {Promise<Subscription>} */
async function subscribeAnew() {
	const { pushManager } = await activeRegistration();
	const previous = await pushManager.getSubscription();
	await previous?.unsubscribe(); // it is bound to another key
	const { publicKey, privateKey } = await crypto.subtle.generateKey({ name: "ECDSA", namedCurve: "P-256" }, true, ["sign"]);
	const subscription = await pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: await crypto.subtle.exportKey("raw", publicKey) });
	const { keys } = subscription.toJSON();
	const { d } = await crypto.subtle.exportKey("jwk", privateKey);
	return { endpoint: subscription.endpoint, p256dh: text(keys?.p256dh), auth: text(keys?.auth), key: text(d) };
}

/** Replaces the browser's subscription with one for a new key. @returns {Promise<Subscription>} */
export function subscribe() {
	return new Promise((resolve, reject) => {
		const fail = (/** @type {string} */ cause) => reject(new Error(`the browser could not subscribe to its push service: ${cause}`));
		setTimeout(fail, subscribeWithin, "no answer");
		subscribeAnew().then(resolve, (error) => fail(error.message));
	});
}

/** Reports whether the browser still has a subscription. It may end or replace one at any time. @param {string} endpoint */
export async function isSubscribed(endpoint) {
	const registration = await ownRegistration();
	void registration?.update().catch(() => undefined); // visits outside its scope do not update a worker
	const subscription = await registration?.pushManager.getSubscription();
	return subscription?.endpoint === endpoint;
}

/** @param {(notification: Notification) => boolean} isOver */
export async function closeNotifications(isOver) {
	const registration = await ownRegistration();
	const shown = (await registration?.getNotifications()) ?? [];
	for (const notification of shown.filter(isOver)) notification.close();
}

/** Removes the subscription, the notifications that are shown, and the worker. */
export async function unsubscribe() {
	const registration = await ownRegistration();
	if (!registration) return;
	const subscription = await registration.pushManager.getSubscription();
	await subscription?.unsubscribe();
	await closeNotifications(() => true);
	await registration.unregister();
}
