// Keeps a press from doing something other than it was meant for (R4366). The next run
// takes over Stop, and Resume takes over Pause, perhaps between two clicks.

const settleTime = 700; // longer than a person needs to notice a change

/** Guards a button whose effect changes. @param {HTMLElement} button */
export function guardPresses(button) {
	/** @type {{session: string, effect?: string}} */
	let target = { session: "" };
	let settledAt = 0;
	let pressedAt = 0; // 0 between presses: a screen reader may click without one
	let timer = 0;

	button.addEventListener("pointerdown", () => (pressedAt = performance.now()));
	for (const end of ["click", "pointercancel"]) addEventListener(end, () => (pressedAt = 0));
	button.addEventListener("keydown", (pressed) => {
		if (pressed.key !== "Enter" && pressed.key !== " ") return;
		if (pressed.repeat) pressed.preventDefault(); // a held key would click again and again
		else pressedAt = performance.now();
	});

	return {
		/** Takes note of what the button does from here on, if anything. @param {string} session @param {string | undefined} effect */
		aim(session, effect) {
			const hasChanged = session === target.session && target.effect !== undefined && effect !== target.effect;
			target = { session, effect };
			if (!hasChanged) return;
			settledAt = performance.now() + settleTime;
			button.ariaDisabled = "true";
			clearTimeout(timer);
			timer = window.setTimeout(() => (button.ariaDisabled = null), settleTime);
		},

		/** Reports whether a click may be meant for an earlier effect. @param {MouseEvent} click */
		isLate(click) {
			const began = pressedAt || performance.now();
			pressedAt = 0;
			return click.detail > 1 || began < settledAt;
		},
	};
}
