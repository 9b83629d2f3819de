// Shows the fields of a question (AEP-0006), and reads their values.

import { showLabel } from "./content.mjs";
import { byIndex, children, find, renderList } from "./dom.mjs";
import { visible } from "./format.mjs";
import { readNumber } from "./numbers.mjs";
import { readChoices, readLabel } from "./prompt.mjs";
import { list, record, text } from "./wire.mjs";
import { capital } from "./words.mjs";

/** @import {AgentEvent} from "./wire.mjs" */
/** @typedef {ReturnType<typeof readFields>[number]} Field */

const yesOrNo = readChoices([{ id: "true", label: "Yes" }, { id: "false", label: "No" }]);

/** Returns a value as a text, if it has the field's type. @param {unknown} value @param {string} type */
const scalar = (value, type) => (["string", "number", "boolean"].includes(type) && typeof value === type ? String(value) : undefined);

/** @param {AgentEvent} event */
export function readFields({ data }) {
	const defaults = record(record(data?.context).defaults);
	return list(data?.fields).map(record).filter((field) => text(field.id)).map((field, i) => {
		const [id, type, label] = [text(field.id), text(field.type), text(field.label)];
		const choices = type === "boolean" ? yesOrNo : type === "select" ? readChoices(field.choices) : [];
		return {
			id, type, choices, ...readLabel(label && label !== String(i + 1) ? label : capital(id)),
			required: field.required === true, multi: type === "select" && field.multi === true,
			typed: choices.length === 0 || (type === "select" && field.other === true), min: field.min, max: field.max,
			initial: scalar(defaults[id], type),
		};
	});
}

/** @param {string} selector @param {ParentNode} parent */
const inputs = (selector, parent) => /** @type {HTMLInputElement[]} */ ([...parent.querySelectorAll(selector)]);

/** @param {HTMLElement} parent @param {Field[]} fields */
export function showFields(parent, fields) {
	renderList(parent, "field", fields, byIndex, (element, field, n) => {
		showLabel(find("legend", element), field);
		renderList(find(".choices", element), "choice", field.choices, byIndex, (label, choice) => {
			Object.assign(find("input", label), { type: field.multi ? "checkbox" : "radio", name: `field${n}`, value: choice.id });
			showLabel(find("span", label), choice);
		});
		const [typed] = inputs(".typed", element);
		typed.hidden = !field.typed;
		typed.ariaLabel = field.choices.length ? "Other" : visible(field.label);
		typed.placeholder = field.choices.length ? "Other" : "";
		// An input of the type number drops a comma, and follows the mouse wheel. A phone's keypad for decimals has no minus.
		typed.inputMode = field.type === "number" && typeof field.min === "number" && field.min >= 0 ? "decimal" : "text";
		if (field.initial !== undefined) showValue(element, field, field.initial);
		element.oninput = ({ target }) => {
			for (const input of inputs("input", element)) {
				input.setCustomValidity("");
				if (field.multi || input === target) continue;
				if (input === typed) input.value = ""; // one answer: a choice or a text
				else input.checked = false;
			}
		};
	});
}

/** @param {HTMLElement} element @param {Field} field @param {string} value */
function showValue(element, field, value) {
	if (field.typed) inputs(".typed", element)[0].value = visible(value);
	else for (const input of inputs(".choices input", element)) input.checked = input.value === value;
}

/**
 * Puts the values of an Allow in their fields, so that a closed card shows no other amount. A value that a ceiling hides leaves its field empty.
 * @param {HTMLElement} parent @param {Field[]} fields @param {unknown} answer
 */
export function showAllowed(parent, fields, answer) {
	const { option, values } = record(answer);
	if (option !== "allow") return;
	children(parent).forEach((element, i) => showValue(element, fields[i], scalar(record(values)[fields[i].id], fields[i].type) ?? ""));
}

/** An input cannot hold a line break, so an initial text is shown with escapes. This takes back those, and no others. @param {string} typed @param {string} initial */
function unescaped(typed, initial) {
	if (typed === visible(initial)) return initial;
	const characters = new Map([...initial].map((c) => [visible(c), c]));
	return typed.replace(/\\u[0-9a-f]{4}/g, (escape) => characters.get(escape) ?? escape);
}

/** Returns a field's value, or says why it cannot be sent. @param {HTMLElement} element @param {Field} field @returns {{value?: unknown, fault?: string}} */
function readValue(element, field) {
	const given = [...inputs(":checked", element), ...inputs(".typed", element)].map((input) => input.value).filter((value) => value.trim());
	if (given.length === 0) return field.required ? { fault: "This needs an answer." } : {};
	if (field.multi) return { value: given };
	if (field.type === "boolean") return { value: given[0] === "true" };
	if (field.type === "number") return readNumber(given[0], field);
	return { value: unescaped(given[0], field.initial ?? "") };
}

/** Returns the values by field, or points at the first one that cannot be sent. @param {HTMLElement} parent @param {Field[]} fields */
export function readValues(parent, fields) {
	const elements = children(parent);
	const read = fields.map((field, i) => readValue(elements[i], field));
	const faulty = read.findIndex(({ fault }) => fault);
	if (faulty < 0) return Object.fromEntries(fields.map((field, i) => [field.id, read[i].value]));
	const [first] = inputs("input", elements[faulty]);
	first.setCustomValidity(read[faulty].fault ?? "");
	first.reportValidity();
	return undefined;
}

/**
 * Puts labels in place of the IDs in an agent's refusal.
 * @param {string} refusal @param {AgentEvent[]} questions those that it may be about. An ID stays if they label it differently.
 */
export function withLabels(refusal, questions) {
	return refusal.replace(/\b[Ff]ield ("(?:[^"\\]|\\.)*")/g, (words, quoted) => {
		const [label, ...others] = questions.flatMap(readFields).filter(({ id }) => JSON.stringify(id) === quoted).map(({ name }) => name);
		return label && others.every((other) => other === label) ? `“${label}”` : words;
	});
}

/** @param {HTMLInputElement} input */
const isTicked = ({ type }) => type === "radio" || type === "checkbox";

/** Returns all that has been entered in a form, for fillIn, or "" if that is nothing. @param {HTMLElement} form */
export function entered(form) {
	const values = inputs("input, textarea", form).map((input) => (isTicked(input) ? input.checked : input.value));
	return values.some(Boolean) ? JSON.stringify(values) : "";
}

/** @param {HTMLElement} form @param {string} saved what entered has returned for a form of the same question */
export function fillIn(form, saved) {
	if (!saved) return;
	const values = list(JSON.parse(saved));
	inputs("input, textarea", form).forEach((input, i) => {
		if (isTicked(input)) input.checked = values[i] === true;
		else input.value = text(values[i]);
	});
}
