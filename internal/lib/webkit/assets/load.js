// Reloads a page whose scripts or styles have not all arrived (R4223). During a rolling
// upgrade, a request may reach a node that has only another version's files.
//
// That can happen to this script too, so a page has it twice. The copy under the hash runs in
// the page, and removes the frame of the spare copy. The spare has an address that every
// version serves, and its frame asks for it several times. In Chromium the frame also refreshes
// itself until the spare arrives. A refresh of the page itself would not do, because no script
// can be sure to cancel one.
//
// The spare may come from another version than the page. So #spare-loader, #status,
// data-started and the storage key must not change.

(() => {
	// In milliseconds.
	const firstWait = 500;
	const longestWait = 15_000;
	const maxMisses = 8;

	const page = window.parent; // the window itself, unless this is the spare
	const isSpare = page !== window;
	const key = `sluice-reloads:${page.location.pathname}`;
	const removeSpare = () => page.document.getElementById("spare-loader")?.remove();
	const addressOf = (/** @type {Element} */ element) => element.getAttribute("href") ?? element.getAttribute("src") ?? "";

	/** Returns undefined if the browser refuses. @template T @param {() => T} use */
	function attempt(use) {
		try {
			return use();
		} catch {
			return undefined;
		}
	}

	/** Leaves out what an extension or a proxy has added, which may never load. @param {string} selector */
	const ownFiles = (selector) => [...page.document.querySelectorAll(selector)].filter((element) => /\/[0-9a-f]{16}\/[^/]+$/.test(addressOf(element)));

	/** A page's main.mjs sets data-started, and runs only once all its imports have arrived. */
	function isWhole() {
		const styles = /** @type {HTMLLinkElement[]} */ (ownFiles("link[rel=stylesheet]"));
		return "started" in page.document.documentElement.dataset && styles.every((link) => attempt(() => link.sheet?.cssRules.length));
	}

	/** Reports whether a file has arrived, and so is in the cache. @param {string} url */
	async function arrives(url) {
		try {
			const response = await fetch(url, { redirect: "manual", signal: AbortSignal.timeout(longestWait) });
			await response.blob();
			return response.ok;
		} catch {
			return false;
		}
	}

	/** Asks for the missing files for as long as some node has them. Reloads alone would take many turns to collect them. */
	async function fillCache() {
		let missing = ownFiles("link[rel=stylesheet], link[rel=modulepreload], script[type=module]").map(addressOf);
		let misses = 0;
		while (missing.length > 0 && misses < maxMisses) {
			const arrived = await Promise.all(missing.map(arrives));
			missing = missing.filter((_, i) => !arrived[i]);
			misses = arrived.includes(true) ? 0 : misses + missing.length;
		}
	}

	async function check() {
		if (isWhole()) {
			attempt(() => sessionStorage.removeItem(key));
			return removeSpare();
		}
		page.document.getElementById("status")?.replaceChildren("Loading failed. Retrying…");
		if (!isSpare) await fillCache(); // a refresh that outlives stop() would interrupt it
		const reloads = attempt(() => Number(sessionStorage.getItem(key)) || 0) ?? Infinity;
		const wait = Math.min(firstWait * 2 ** reloads, longestWait) * (0.5 + Math.random() / 2);
		// The wait counts from the page's start, so that it outlasts such a refresh.
		setTimeout(() => {
			attempt(() => sessionStorage.setItem(key, String(reloads + 1)));
			page.location.reload();
		}, wait - page.performance.now());
	}

	if (isSpare) {
		window.stop(); // ends the frame's other requests, and its refresh
	} else {
		// The frame goes as soon as it is parsed, before it sends a request.
		const observer = new MutationObserver(removeSpare);
		observer.observe(document, { childList: true, subtree: true });
		document.addEventListener("DOMContentLoaded", () => observer.disconnect());
	}
	if (page.document.readyState === "complete") void check();
	else page.addEventListener("load", check);
})();
