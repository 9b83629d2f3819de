// Keeps a Stop that was meant for one run from ending the next (R4366). A command names
// its run, but the next run takes over the same button, perhaps between two clicks.

import { find } from "./dom.mjs";

const settleTime = 700; // longer than a person needs to notice a change

const button = find("#stop");
/** @type {{session: string, run?: string}} what the button stops */
let target = { session: "" };
let settledAt = 0;
let pressedAt = 0; // 0 between presses: a screen reader may click without one
let timer = 0;

/** Takes note of the run that the button now stops, if any. @param {string} session @param {string | undefined} run */
export function aimStop(session, run) {
	const hasLostRun = session === target.session && target.run !== undefined && run !== target.run;
	target = { session, run };
	if (!hasLostRun) return;
	settledAt = performance.now() + settleTime;
	button.ariaDisabled = "true";
	clearTimeout(timer);
	timer = window.setTimeout(() => (button.ariaDisabled = null), settleTime);
}

/** Reports whether a click may be meant for an earlier run. @param {MouseEvent} click */
export function isLateStop(click) {
	const began = pressedAt || performance.now();
	pressedAt = 0;
	return click.detail > 1 || began < settledAt;
}

button.addEventListener("pointerdown", () => (pressedAt = performance.now()));
for (const end of ["click", "pointercancel"]) addEventListener(end, () => (pressedAt = 0));
button.addEventListener("keydown", (pressed) => {
	if (pressed.key !== "Enter" && pressed.key !== " ") return;
	if (pressed.repeat) pressed.preventDefault(); // a held key would click again and again
	else pressedAt = performance.now();
});
