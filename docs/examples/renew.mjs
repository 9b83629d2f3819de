/**
 * Reads a stream with tokens that expire.
 * @param {object} options
 * @param {string} options.url The relay's /stream, with a filter if you need one.
 * @param {() => Promise<{access_token: string, expires_in: number}>} options.getToken
 * @param {(event: object) => void} options.onEvent
 * @param {(state: string) => void} options.onState
 */
export function follow({ url, getToken, onEvent, onState }) {
	let cursor = "now";
	/** @type {EventSource | undefined} */
	let stream;
	let timer = 0;

	/** @param {MessageEvent} message */
	function receive({ type, data, lastEventId }) {
		cursor = lastEventId || cursor;
		if (type === "message") onEvent(JSON.parse(data));
		else onState(type === "open" ? "live" : "gap");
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
		const renewAt = Date.now() + expires_in * 900;
		const address = new URL(url);
		address.searchParams.set("access_token", access_token);
		address.searchParams.set("notices", "1"); // the notice "open" has the first cursor
		address.searchParams.set("cursor", cursor);
		stream?.close();
		stream = new EventSource(address);
		stream.onmessage = receive;
		stream.addEventListener("gap", receive);
		stream.addEventListener("open", (e) => {
			if (!(e instanceof MessageEvent)) return; // the browser's own open event
			receive(e);
			openIn((renewAt - Date.now()) / 1000);
		});
		stream.onerror = () => {
			if (stream?.readyState === EventSource.CLOSED) refusal(address).then(retry, retry);
			else onState("reconnecting"); // the browser resumes from its cursor
		};
	}

	openIn(0);
}

/**
 * Returns why the relay refuses a stream, which EventSource does not reveal.
 * @param {URL} address
 */
async function refusal(address) {
	const response = await fetch(`${address}&live=0`);
	if (response.ok) await response.body?.cancel();
	const body = await response.json().catch(() => ({}));
	return body.detail ?? `status ${response.status}`;
}
