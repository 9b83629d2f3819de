/**
 * Reads a stream with tokens that expire.
 * @param {object} options
 * @param {string} options.url The relay's /stream, with a filter if you need one.
 * @param {string[]} options.types The event types to receive.
 * @param {() => Promise<{access_token: string, expires_in: number}>} options.getToken
 * @param {(event: object) => void} options.onEvent
 * @param {(state: string) => void} options.onState
 */
export function follow({ url, types, getToken, onEvent, onState }) {
	const seen = new Set();
	/** @type {EventSource | undefined} */
	let newest;
	let timer = 0;

	/** @param {MessageEvent} message */
	function receive(message) {
		const event = JSON.parse(message.data);
		const key = JSON.stringify([event.source, event.id]);
		if (seen.has(key)) return; // the old and the new stream overlap
		if (seen.add(key).size > 10000) seen.delete(seen.values().next().value);
		onEvent(event);
	}

	/** @param {number} seconds */
	function openIn(seconds) {
		window.clearTimeout(timer);
		timer = window.setTimeout(() => open().catch(retry), Math.min(seconds * 1000, 2 ** 31 - 1));
	}

	/** @param {unknown} reason */
	function retry(reason) {
		onState(`failed: ${reason}`);
		openIn(5);
	}

	async function open() {
		const { access_token, expires_in } = await getToken();
		const address = new URL(url);
		address.searchParams.set("access_token", access_token);
		const stream = new EventSource(address);
		newest = stream;
		for (const type of types) stream.addEventListener(type, receive);
		stream.onopen = () => onState("live");
		stream.onerror = () => {
			if (stream !== newest) stream.close(); // replaced, and its token has run out
			else if (stream.readyState === EventSource.CLOSED) refusal(address).then(retry, retry);
			else onState("reconnecting"); // the browser resumes with Last-Event-ID
		};
		openIn(expires_in * 0.9);
	}

	openIn(0);
}

/**
 * Returns why the relay refuses a stream, which EventSource does not reveal.
 * @param {URL} address
 */
async function refusal(address) {
	const response = await fetch(`${address}&live=0`);
	const body = await response.json().catch(() => ({}));
	return body.detail ?? `status ${response.status}`;
}
