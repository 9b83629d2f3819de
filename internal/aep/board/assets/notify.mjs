// The switch "Notify this device", its options and its test, and the bell that opens them.

import { Declined } from "./api.mjs";
import { chooseRuns, endDevice, endSignedOutDevice, ownDevice, probe, renewDevice, savedDevice, startDevice, testDevice } from "./device.mjs";
import { find, setText } from "./dom.mjs";
import { format } from "./format.mjs";
import { relay } from "./rows.mjs";
import { showAccount } from "./signin.mjs";
import { needsInstalling, obstacle } from "./subscription.mjs";
import { token } from "./token.mjs";

/** @import {Device, Terms} from "./device.mjs" */

const [toggle, failed, finished] = ["on", "failed", "finished"].map((name) => /** @type {HTMLInputElement} */ (find(`#notify-${name}`)));
const panel = /** @type {HTMLDialogElement} */ (find("#notify-panel"));

// A page may stay connected for days, and only a renewal tells it that its subscription is gone.
const renewEvery = 15 * 60_000;

/** @type {Terms | undefined} */
let terms;
let relayObstacle = "";
let isFailing = false; // the last renewal has failed
let isBusy = false; // with what the person has asked for
let renewal = Promise.resolve();

const chosenRuns = () => ({ failed: failed.checked, finished: finished.checked });
const unavailable = () => (relay.open ? "Notifications need a relay with a token." : relayObstacle || obstacle());

/** @param {string} words */
const sentence = (words) => words.replace(/^./, (first) => first.toUpperCase()).replace(/[^.]$/, "$&.");

/** @param {string} words */
function report(words, isError = false) {
	setText(find("#notify-result"), words);
	find("#notify-result").classList.toggle("error", isError);
}

/** @param {Device | undefined} device */
function describe(device) {
	const subject = "Tells you when a question waits, also while this page is closed.";
	if (!device) return `${subject} ${savedDevice() ? "It replaces the sign-in that this device is notified for now." : "It keeps you signed in."}`;
	const end = terms?.until ? `It ends when you sign out, or when your sign-in expires: ${format(terms.until, "time")}.` : "It ends when you sign out.";
	return `${subject} ${end}${terms?.durable === false ? " After a restart of the relay, open this page again." : ""}`;
}

/** @param {Device | undefined} device @param {string} reason why it cannot be notified */
function showBell(device, reason) {
	let state = "off";
	if (device) state = reason || isFailing ? "failing" : "on";
	find("#bell").dataset.notify = state;
	setText(find("#bell span"), `Notifications ${state}`);
}

export function showNotify() {
	const device = ownDevice();
	const reason = unavailable();
	const isHidden = !relay.loaded || !find("#sign-in").hidden;
	find("#notify").hidden = find("#bell").hidden = isHidden;
	if (isHidden) panel.close();
	showBell(device, reason);
	find("#notify-options").hidden = !device || !!reason;
	find("#copy-sign-in").hidden = !needsInstalling || !isSecureContext || !token;
	setText(find("#notify-note"), reason || describe(device));
	if (isBusy) return;
	toggle.disabled = !!reason;
	toggle.checked = !!device && !reason;
	failed.checked = device?.failed ?? false;
	finished.checked = device?.finished ?? false;
}

/** Runs a step, and reports its failure. @param {string} failure @param {() => Promise<unknown>} step */
async function attempt(failure, step) {
	try {
		await step();
	} catch (error) {
		report(sentence(`${failure}: ${/** @type {Error} */ (error).message}`), true);
	}
	await endSignedOutDevice(); // somebody may have signed out meanwhile
}

/** Does what the person has asked for. The controls keep the focus, and ignore taps meanwhile. @param {string} failure @param {() => Promise<unknown>} step */
async function act(failure, step) {
	isBusy = true;
	report("One moment…");
	await renewal;
	await attempt(failure, step);
	isBusy = false;
	showAccount();
	showNotify();
}

/** Asks the relay whether it notifies, and registers the device again. Call it for each new connection. */
export function renewNotify() {
	if (isBusy || relay.open) return;
	const step = async () => {
		relayObstacle = await probe().then(() => "", (error) => (error instanceof Declined ? sentence(error.message) : relayObstacle));
		if (!ownDevice() || unavailable()) return;
		terms = await renewDevice().catch((error) => {
			isFailing = true;
			throw error;
		});
		isFailing = false;
		if (!isBusy) report("");
	};
	renewal = renewal.then(() => attempt("Notifications may not arrive", step)).then(showNotify);
}

/** @param {Promise<NotificationPermission>} permission */
async function turnOn(permission) {
	if ((await permission) !== "granted") throw new Error("the browser did not get your permission");
	terms = await startDevice(chosenRuns());
	isFailing = false;
	report("Notifications are on.");
}

async function turnOff() {
	await endDevice();
	report("Notifications are off.");
}

async function saveRuns() {
	const device = ownDevice();
	if (device) terms = await chooseRuns(device, chosenRuns());
	report("Saved.");
}

async function sendTest() {
	const device = ownDevice();
	if (!device) throw new Error("notifications are off");
	const { status, answer } = await testDevice(device);
	const isAccepted = status >= 200 && status < 300;
	const advice = isAccepted ? "If nothing appears, check the device’s notification settings." : "Turn the switch off and on, and try again.";
	report(`${sentence(`The push service answered ${status}${answer && `: ${answer}`}`)} ${advice}`, !isAccepted);
}

setInterval(() => relay.live && ownDevice() && renewNotify(), renewEvery);
find("#bell").onclick = () => panel.showModal();
find("#notify-close").onclick = () => panel.close();
panel.addEventListener("click", ({ target }) => {
	if (target === panel) panel.close(); // the backdrop, which keeps the tap from an answer below it
});
find("#notify").addEventListener("click", (event) => {
	if (!isBusy) return;
	event.preventDefault();
	event.stopPropagation();
}, { capture: true });
toggle.onchange = () => {
	if (!toggle.checked) return act("Notifications are still on", turnOff);
	const permission = Notification.requestPermission(); // phones ask only during the tap
	return act("Notifications are off", () => turnOn(permission));
};
failed.onchange = finished.onchange = () => act("Saving failed", saveRuns);
find("#notify-test").onclick = () => act("The test failed", sendTest);
find("#copy-sign-in").onclick = () => attempt("Nothing was copied", async () => {
	await navigator.clipboard.writeText(token);
	report("Copied. It is as secret as a password.");
});
