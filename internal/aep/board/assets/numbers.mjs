// Reads a number that a person has typed, with a decimal point or a comma (R5092).

const tooLong = "This has too many digits. The agent would get another number.";

/** @param {string} digits */
const significant = (digits) => digits.replace(/\D/g, "").replace(/^0+/, "").replace(/(?<!0)0+$/, "");

/**
 * Returns the number, or else says what to type.
 * @param {string} typed @param {{initial?: string, min?: unknown, max?: unknown}} field
 * @returns {{value?: number, fault?: string}}
 */
export function readNumber(typed, { initial, min, max }) {
	const text = typed.trim().replace(/^−/, "-");
	const value = Number(text.replace(",", "."));
	if (text !== initial) {
		if (!/^[+-]?(\d+([.,]\d*)?|[.,]\d+)$/.test(text)) return { fault: "Type a number such as 1200, 8.50 or 8,50, without a unit or thousands separators." };
		if (/^[+-]?0*[1-9]\d{0,2}[.,]\d{3}$/.test(text)) return { fault: `${text} can be read in two ways. Type ${text.replace(/[.,]/, "")} if you mean thousands, or ${text}0 if you mean decimals.` };
		if (significant(text) !== significant(value.toExponential().split("e")[0])) return { fault: tooLong };
	}
	if (Math.abs(value) > Number.MAX_SAFE_INTEGER) return { fault: tooLong };
	if (typeof min === "number" && value < min) return { fault: `Type at least ${min}.` };
	if (typeof max === "number" && value > max) return { fault: `Type at most ${max}.` };
	return { value };
}
