// The types and the envelope of events.

import { demand } from "./errors.mjs";
import { isObject, newID } from "./values.mjs";

/** @import { Json } from "./values.mjs" */

export const respondType = "control.attention.respond";
export const cancelType = "control.cancel";
export const pieceType = "x.sluice.message.delta";
export const wholeType = "x.sluice.message.replied";
export const levels = ["none", "metadata", "redacted", "full"];

/** @param {string} type */
export const isCommand = (type) => /^(control\.(attention\.respond|cancel|pause|resume)$|x\.[^.]+\.control\.)/.test(type);

/** @param {string} type @param {Json} own the members that the client fills in @param {unknown} data @param {Json} attributes */
export function envelope(type, own, data, attributes) {
	demand(data === undefined || isObject(data), "data must be an object");
	demand(isObject(attributes), "attributes must be an object");
	const reserved = Object.keys(attributes).find((name) => /^(aep|id|type|time|source|agent|session|epoch|seq|data)$/.test(name));
	demand(reserved === undefined, `the client fills in "${reserved}", so it cannot be an attribute`);
	const capture = attributes.capture ?? (data && "full"); // nothing is redacted
	return { aep: "0.1", id: newID(), type, time: new Date().toISOString(), ...own, ...attributes, capture, data };
}
