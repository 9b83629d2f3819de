// Types random texts into the reader of numbers, and prints the first that it gets wrong.

import { readNumber } from "../assets/numbers.mjs";

const pieces = ["0", "0", "00", "000", "1", "5", "9", "12", "200", "987654", "9007199254740993", ".", ".", ",", ",", "-", "−", "+", " ", "\u00a0", "'", "_", "e", "x", "€", "٣", "Infinity"];

let state = Number(process.argv[2]);
/** @param {number} n */
function random(n) {
	state = (Math.imul(state, 1664525) + 1013904223) >>> 0;
	return Math.floor((state / 2 ** 32) * n);
}

/** Returns a decimal's exact value, in units of 10^-200. @param {string} decimal */
function exactly(decimal) {
	const [mantissa, exponent = "0"] = decimal.split("e");
	const [whole, fraction = ""] = mantissa.split(/[.,]/);
	return BigInt(`${whole}${fraction}`) * 10n ** BigInt(200 + Number(exponent) - fraction.length);
}

/** @param {string} typed */
function isReadWell(typed) {
	const { value, fault = "" } = readNumber(typed, {});
	const text = typed.trim().replace("−", "-");
	const [whole, fraction = "", ...more] = text.replace(/^[+-]/, "").split(/[.,]/);
	if (more.length > 0 || !/^\d+$/.test(whole + fraction)) return value === undefined && fault !== "";
	if (fraction.length === 3 && Number(whole) >= 1 && Number(whole) <= 999) {
		const [, thousands = "", decimals = ""] = /Type (\S+) if you mean thousands, or (\S+) if/.exec(fault) ?? [];
		const [large, small] = [thousands, decimals].map((advised) => readNumber(advised, {}).value);
		return value === undefined && small === Number(text.replace(",", ".")) && large === Math.round(small * 1000);
	}
	// A double holds any 15 digits.
	if (value === undefined) return fault !== "" && (whole + fraction).length > 15;
	return fault === "" && exactly(JSON.stringify(value)) === exactly(text);
}

const texts = Array.from({ length: 30_000 }, () => Array.from({ length: 1 + random(6) }, () => pieces[random(pieces.length)]).join(""));
console.log(JSON.stringify(["01,200", ...texts].find((typed) => !isReadWell(typed)) ?? ""));
