// Checks and conversions of plain values.

import { encoder, hex, isObject } from "./digest.mjs";
import { describe, SluiceError } from "./errors.mjs";

export { encoder, hex, isObject };

/** @typedef {Record<string, any>} Json An object that has not been checked. */

export const MiB = 1 << 20;

/** @param {unknown} value @returns {value is string} */
export const isName = (value) => typeof value === "string" && value !== "";
/** Reports whether a value is a name that UTF-8 can hold. @param {unknown} value @returns {value is string} */
export const isText = (value) => isName(value) && !/\p{Cs}/u.test(value);
/** @param {string} text */
export const bytesOf = (text) => (/[\u0080-\uffff]/.test(text) ? encoder.encode(text).length : text.length);
/** @param {unknown} value @returns {value is string} */
export const isID = (value) => isText(value) && bytesOf(value) <= 1024;
/** @param {unknown} value */
export const isPositive = (value) => typeof value === "number" && value > 0;

// Pages on plain HTTP have no crypto.randomUUID, which is several times as fast.
export const newID = () => crypto.randomUUID?.().replaceAll("-", "") ?? hex(crypto.getRandomValues(new Uint32Array(4)));

/** Returns the object that a JSON text holds, if it holds one. @param {string} text @returns {Json | undefined} */
export function parse(text) {
	try {
		const value = JSON.parse(text);
		return isObject(value) ? value : undefined;
	} catch {
		return undefined;
	}
}

/** @param {object} value */
export function stringify(value) {
	try {
		return JSON.stringify(value);
	} catch (error) {
		throw new SluiceError("usage", `the value is not JSON: ${describe(error)}`);
	}
}
