// This device's registration with the relay. It lasts only while the device keeps
// its token, because a tap on a notification opens a new tab.

import { submit } from "./api.mjs";
import { closeNotifications, isSubscribed, subscribe, unsubscribe } from "./subscription.mjs";
import { keepToken, keptToken, stored, token } from "./token.mjs";
import { text } from "./wire.mjs";

/** @import {Subscription} from "./subscription.mjs" */
/** @typedef {{failed: boolean, finished: boolean}} Runs which runs a device is told of */
/** @typedef {Subscription & Runs & {token: string}} Device */
/** @typedef {{until: number, durable: boolean}} Terms until is NaN if the token does not expire */

const key = `sluice-board-device:${location.pathname}`;
const endWithin = 3000;

/** The relay's answer that the push service has ended a subscription, which the browser may not know. */
class Gone extends Error {}

/** Returns the device, which all tabs share. @returns {Device | undefined} */
export const savedDevice = () => stored(() => JSON.parse(localStorage.getItem(key) ?? "")) ?? undefined;

/** Returns the device, unless it belongs to another tab's token. */
export function ownDevice() {
	const device = savedDevice();
	return device?.token === token ? device : undefined;
}

/** Registers a device, and saves it once the relay has agreed. @param {Device} device @returns {Promise<Terms>} */
async function register(device) {
	const { token: owner, ...fields } = device;
	const answer = await submit("POST", "devices", { ...fields, unless_gone: true }, owner);
	if (answer.gone) throw new Gone("the push service has ended the subscription");
	localStorage.setItem(key, JSON.stringify(device));
	return { until: Date.parse(text(answer.until)), durable: answer.durable !== false };
}

/** @param {Device} device */
const deregister = ({ endpoint, token: owner }) => submit("DELETE", "devices", { endpoint }, owner);

/** Throws the relay's reason if it has notifications off. Removing an unknown device changes nothing. */
export const probe = () => submit("DELETE", "devices", { endpoint: "https://none.invalid/" }, token);

/** Starts notifications for this tab's token, in place of any other's. @param {Runs} runs */
export async function startDevice(runs) {
	const owner = token;
	await endDevice();
	try {
		const terms = await register({ ...(await subscribe()), ...runs, token: owner });
		if (token === owner) keepToken(true);
		return terms;
	} catch (error) {
		void unsubscribe().catch(() => undefined); // the first error is the one to report
		throw error;
	}
}

/** Registers a device again, with a new subscription if its own has ended. @param {Device} device */
async function refresh(device) {
	try {
		if (await isSubscribed(device.endpoint)) return await register(device);
	} catch (error) {
		if (!(error instanceof Gone)) throw error;
	}
	return replaceDevice(device);
}

/**
 * Registers the device again: the relay may have restarted, or be another node.
 * Tabs take turns, or each would end the subscription that another has just made.
 * @returns {Promise<Terms | undefined>}
 */
export const renewDevice = async () => navigator.locks.request(key, async () => {
	const device = ownDevice();
	const terms = device && (await refresh(device));
	await closeNotifications(({ tag }) => tag === "subscription");
	return terms;
});

/** Changes which runs the device is told of. @param {Device} device @param {Runs} runs */
export async function chooseRuns(device, runs) {
	const changed = { ...device, ...runs };
	const terms = await refresh(changed);
	// Another node of a cluster may have the old choice. Only a new endpoint silences it.
	const wantsLess = (device.failed && !runs.failed) || (device.finished && !runs.finished);
	return wantsLess ? replaceDevice(savedDevice() ?? changed) : terms;
}

/** @param {Device} device */
async function replaceDevice(device) {
	void deregister(device).catch(() => undefined); // the relay also drops it at its next push
	return register({ ...device, ...(await subscribe()) });
}

/** Returns the push service's answer to a test. If that ends the subscription, a new one is tested. @param {Device} device */
export async function testDevice(device) {
	const first = await testOnce(device);
	return [404, 410].includes(first.status) ? testOnce(device) : first;
}

/** @param {Device} device */
async function testOnce(device) {
	await renewDevice(); // the relay may have dropped it
	const { endpoint, token: owner } = savedDevice() ?? device;
	const { status, answer } = await submit("POST", "devices/test", { endpoint }, owner);
	return { status: Number(status), answer: text(answer).trim() };
}

/** Ends the device at the relay and in the browser. Either is enough, so it never fails. */
export async function endDevice() {
	const device = savedDevice();
	if (!device) return;
	stored(() => localStorage.removeItem(key));
	const ended = Promise.allSettled([deregister(device), unsubscribe()]);
	await Promise.race([ended, new Promise((resolve) => setTimeout(resolve, endWithin))]);
}

/** Ends this device's notifications if the token that registered it is no longer kept, as after a sign-out. */
export async function endSignedOutDevice() {
	if (savedDevice()?.token !== keptToken()) await endDevice();
}
