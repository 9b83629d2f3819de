// This device's registration with the relay. It lasts only while the device keeps
// its token, because a tap on a notification opens a new tab.

import { submit } from "./api.mjs";
import { isSubscribed, subscribe, unsubscribe } from "./subscription.mjs";
import { keepToken, keptToken, stored, token } from "./token.mjs";
import { text } from "./wire.mjs";

/** @import {Subscription} from "./subscription.mjs" */
/** @typedef {{failed: boolean, finished: boolean}} Runs which runs a device is told of */
/** @typedef {Subscription & Runs & {token: string}} Device */
/** @typedef {{until: number, durable: boolean}} Terms until is NaN if the token does not expire */

const key = `sluice-board-device:${location.pathname}`;
const endWithin = 3000;

/** Returns the device, which all tabs share. @returns {Device | undefined} */
export const savedDevice = () => stored(() => JSON.parse(localStorage.getItem(key) ?? "")) ?? undefined;

/** Registers a device, and saves it once the relay has agreed. @param {Device} device @returns {Promise<Terms>} */
async function register(device) {
	const { token: owner, ...fields } = device;
	const answer = await submit("POST", "devices", fields, owner);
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

/** Registers the device again: the relay may have restarted, or be another node. @param {Device} device */
export const renewDevice = async (device) => ((await isSubscribed(device.endpoint)) ? register(device) : replaceDevice(device));

/** Changes which runs the device is told of. @param {Device} device @param {Runs} runs */
export async function chooseRuns(device, runs) {
	const changed = { ...device, ...runs };
	const terms = await register(changed);
	// Another node of a cluster may have the old choice. Only a new endpoint silences it.
	const wantsLess = (device.failed && !runs.failed) || (device.finished && !runs.finished);
	return wantsLess ? replaceDevice(changed) : terms;
}

/** @param {Device} device */
async function replaceDevice(device) {
	void deregister(device).catch(() => undefined); // the relay also drops it at its next push
	return register({ ...device, ...(await subscribe()) });
}

/** Returns the push service's answer to a test. @param {Device} device */
export async function testDevice(device) {
	await renewDevice(device); // the relay may have dropped it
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

/** Ends the device if its token is no longer kept. */
export async function endStrayDevice() {
	if (savedDevice()?.token !== keptToken()) await endDevice();
}
