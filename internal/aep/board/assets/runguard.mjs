// Keeps the list of runs still under a finger (R2164). The list does not change
// while the user is aiming, and a button that something else has moved ignores taps.

import { find } from "./dom.mjs";
import { isOnScreen } from "./steady.mjs";

const aimTime = 2000;
const settleTime = 700; // longer than a person needs to notice a change
const tolerance = 6; // pixels

const section = find("#runs");
/** @type {WeakMap<Element, number>} when each control takes taps again */
const settledAt = new WeakMap();
let aimedAt = -Infinity;
let pressedAt = 0;

export const isAiming = () => performance.now() - aimedAt < aimTime;

/** Runs a redraw, and notes which controls it has moved on the screen. @param {() => void} draw */
export function guardingRuns(draw) {
	const places = () => new Map([...section.querySelectorAll("button, a")].map((control) => [control, control.getBoundingClientRect().top]));
	const before = places();
	draw();
	for (const [control, top] of places()) {
		const hasMoved = Math.abs(top - (before.get(control) ?? Infinity)) > tolerance;
		if (hasMoved && isOnScreen(control)) unsettle(control);
	}
}

/** Makes a control ignore taps for a moment, and show that it does. @param {Element} control */
function unsettle(control) {
	const until = performance.now() + settleTime;
	settledAt.set(control, until);
	control.ariaDisabled = "true";
	setTimeout(() => settledAt.get(control) === until && (control.ariaDisabled = null), settleTime);
}

/** A finger may be anywhere next, but a mouse shows where it aims. @param {Event} event */
function track(event) {
	const isMouse = event instanceof PointerEvent && event.pointerType === "mouse";
	if (!isMouse || (event.target instanceof Node && section.contains(event.target))) aimedAt = performance.now();
	if (event.type === "pointerdown") pressedAt = performance.now();
}
for (const type of ["pointerdown", "pointermove", "touchmove"]) addEventListener(type, track, { passive: true });
for (const type of ["click", "pointercancel"]) addEventListener(type, () => (pressedAt = 0));

section.addEventListener("click", (event) => {
	const control = event.target instanceof Element && event.target.closest("button, a");
	const byPointer = event.detail > 0;
	if (!control || !byPointer || (pressedAt || performance.now()) >= (settledAt.get(control) ?? 0)) return;
	pressedAt = 0;
	event.preventDefault();
	event.stopPropagation();
}, { capture: true });
