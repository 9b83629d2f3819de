// Requests that fail for silence, and never for their length (R4032).

const maxPatience = 4;
const maxRemembered = 32;

/** @type {Map<string, number>} by URL, how many times as long its next try may be silent */
const patiences = new Map();

/**
 * Sends a request and reads its answer to the end. It throws once nothing has come for too long.
 * No progress is visible before the answer begins, so a retry is more patient.
 * @param {string} url @param {RequestInit} options @param {number} silence in milliseconds
 * @param {() => void} [onBegin] is called when the answer begins
 */
export async function transfer(url, options, silence, onBegin) {
	const patience = patiences.get(url) ?? 1;
	const controller = new AbortController();
	let timer = 0;
	function restartTimer() {
		clearTimeout(timer);
		timer = window.setTimeout(() => controller.abort(), silence * patience);
	}
	try {
		restartTimer();
		const response = await fetch(url, { ...options, signal: controller.signal });
		onBegin?.();
		return { response, body: await readText(response, restartTimer) };
	} finally {
		clearTimeout(timer);
		if (patiences.size >= maxRemembered) patiences.clear();
		if (controller.signal.aborted) patiences.set(url, Math.min(2 * patience, maxPatience));
		else patiences.delete(url);
	}
}

/** Safari cannot iterate over a stream. @param {Response} response @param {() => void} advanced */
async function readText(response, advanced) {
	const reader = response.body?.getReader();
	const decoder = new TextDecoder();
	let text = "";
	while (reader) {
		advanced();
		const { done, value } = await reader.read();
		if (done) break;
		text += decoder.decode(value, { stream: true });
	}
	return text + decoder.decode();
}
