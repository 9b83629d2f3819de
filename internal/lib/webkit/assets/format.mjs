// Turns values into text. Times are in the browser's time zone.

const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const fraction = new Intl.NumberFormat("en", { maximumSignificantDigits: 3 });
const compact = new Intl.NumberFormat("en", { notation: "compact" });
const day = new Intl.DateTimeFormat("en", { dateStyle: "medium" });
const offset = new Intl.DateTimeFormat("en", { timeZoneName: "shortOffset" });
const byteUnits = ["B", "KiB", "MiB", "GiB", "TiB"];

/** @param {number} n */
const number = (n) => (Math.abs(n) < 100 ? fraction : whole).format(n);

/** @param {number} n */
function bytes(n) {
	const power = Math.min(Math.floor(Math.log2(Math.max(n, 1)) / 10), byteUnits.length - 1);
	return `${number(n / 1024 ** power)} ${byteUnits[power]}`;
}

/** @param {number} s */
function duration(s) {
	if (s >= 172800) return `${number(s / 86400)} d`;
	if (s >= 7200) return `${number(s / 3600)} h`;
	if (s >= 120) return `${number(s / 60)} min`;
	if (s >= 1 || s <= 0) return `${number(s)} s`;
	return s >= 0.001 ? `${number(s * 1e3)} ms` : `${number(s * 1e6)} µs`;
}

/** Returns HH:MM:SS. @param {number} time */
export const clock = (time) => new Date(time).toTimeString().slice(0, 8);

/** Returns the time zone's offset, such as "UTC+1". */
export function zone() {
	const name = offset.formatToParts().find((part) => part.type === "timeZoneName");
	return name?.value.replace(/GMT(\+0$)?/, "UTC") ?? "local time";
}

/** @param {number} time */
function dateTime(time) {
	const date = new Date(time);
	if (!time || Number.isNaN(date.getTime())) return "–";
	return date.toDateString() === new Date().toDateString() ? clock(time) : `${day.format(date)} ${clock(time)}`;
}

/** @param {string | number | undefined} value @param {string} unit */
export function format(value, unit) {
	if (typeof value === "string") return value;
	if (value === undefined || !Number.isFinite(value)) return "–";
	switch (unit) {
		case "1/s": return `${number(Math.round(value * 10) / 10 || value)}/s`;
		case "bytes": return bytes(value);
		case "bytes/s": return `${bytes(value)}/s`;
		case "seconds": return duration(value);
		case "ratio": return `${number(Math.round(value * 1000) / 10)}%`;
		case "time": return dateTime(value);
		default: return number(value);
	}
}

/** Formats a value to fit beside an axis. @param {number} value @param {string} unit */
export function tick(value, unit) {
	if (value === 0) return "0";
	if (unit === "count") return compact.format(value);
	return unit === "1/s" ? `${compact.format(value)}/s` : format(value, unit);
}

/**
 * Spells out control characters, with which a client could hide or reverse the text around its name.
 * @param {string} text
 */
export function visible(text) {
	return text.replace(/[\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]/gu, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, "0")}`);
}
