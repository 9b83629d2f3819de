// Keeps the Enter that ends a composed word from every field's handlers, and from
// submitting a form (R2157). Importing the module is enough.

// Safari ends the composition before it reports the key, and then only this code tells.
const takenByInputMethod = 229;

addEventListener("keydown", (event) => {
	if (event.key !== "Enter" || !(event.isComposing || event.keyCode === takenByInputMethod)) return;
	event.stopImmediatePropagation();
	event.preventDefault();
}, { capture: true });
