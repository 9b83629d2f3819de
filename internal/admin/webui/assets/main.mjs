// Polls the relay while the page is visible, and shows the state of the connection.

import { forgetActions } from "./actions.mjs";
import { Failure, request, setToken, token } from "./api.mjs";
import { readCredential } from "./credential.mjs";
import { find, keepPlace, setText } from "./dom.mjs";
import { clock, zone } from "./format.mjs";
import { showHealth } from "./health.mjs";
import { emptyHour, merge, newest } from "./hour.mjs";
import { showTables } from "./tables.mjs";
import { showTimeline } from "./timeline.mjs";
import { unusedSurfaces, usedSeries, usedTables } from "./unused.mjs";

/** @import {Hour, Tables, Viewer} from "./api.mjs" */

const pollInterval = 1000;
const staleAfter = 5000;
const states = { loading: "Loading", live: "Live", stale: "Stale", unreachable: "Unreachable", locked: "Signed out" };
const tokenInput = /** @type {HTMLInputElement} */ (find("#token"));

let hour = emptyHour();
let refreshed = 0; // the relay's time of the last complete refresh
let polling = false;
let timer = 0;
/** @type {{viewer: Viewer, shown: Hour} | null} What the top row was last drawn from. */
let health = null;

function drawHealth() {
	if (health) showHealth(health.viewer, health.shown, document.body.dataset.state ?? "");
}

/** @param {keyof typeof states} state */
function setState(state, notice = "") {
	document.body.dataset.state = state;
	document.title = `${states[state]} · Sluice ${location.host}`;
	setText(find("#status"), states[state]);
	setText(find("#notice"), notice);
	find("#token-form").hidden = state !== "locked";
	find("#sign-out").hidden = !token;
	drawHealth();
}

async function loadHour() {
	/** @type {Hour} */
	const update = await request(`series?since=${newest(hour)}`);
	const continues = !hour.started || (update.started === hour.started && update.now >= hour.now);
	return continues ? merge(hour, update) : merge(emptyHour(), await request("series?since=0"));
}

/** @param {string} [address] */
function showBoardLink(address) {
	const link = /** @type {HTMLAnchorElement} */ (find("#board"));
	link.hidden = !address;
	if (!address) return;
	const url = new URL(address);
	if (url.hostname === "localhost") url.hostname = location.hostname;
	link.href = url.href;
}

async function refresh() {
	/** @type {Viewer} */
	const viewer = await request("viewer");
	const about = [viewer.version, viewer.grant && `grant ${viewer.grant}`, viewer.fleet && `fleet ${viewer.fleet} only`, `times in ${zone()}`];
	setText(find("#about"), about.filter(Boolean).join(" · "));
	hour = viewer.fleet ? emptyHour() : await loadHour();
	find("#main").hidden = false;
	showBoardLink(viewer.board);
	const unused = unusedSurfaces(hour);
	const shown = usedSeries(hour, unused);
	health = { viewer, shown };
	// The plots come first: they still work when a stuck loop makes the tables time out.
	keepPlace(() => {
		drawHealth();
		showTimeline(shown);
	});
	/** @type {Tables} */
	const { now, tables } = await request("tables");
	keepPlace(() => showTables(usedTables(tables ?? [], unused)));
	refreshed = now;
	if (newest(hour) && hour.now - newest(hour) > staleAfter) setState("stale", `The relay has taken no sample since ${clock(newest(hour))}.`);
	else setState("live", viewer.not_ready && `Not ready: ${viewer.not_ready}`);
}

/** Drops the token and the data, and asks for a token. @param {string} reason */
function lock(reason) {
	setToken("");
	hour = emptyHour();
	health = null;
	refreshed = 0;
	showTimeline(hour);
	showTables([]);
	forgetActions();
	find("#main").hidden = true;
	setText(find("#about"), "");
	setState("locked");
	setText(find("#token-error"), reason);
	tokenInput.focus();
}

/** @param {Error} error */
function fail(error) {
	const status = error instanceof Failure ? error.status : null;
	if (status === 401 || status === 403) return lock(token || status === 403 ? error.message : "");
	const age = refreshed ? ` The last full update was at ${clock(refreshed)}.` : "";
	setState(status === 0 ? "unreachable" : "stale", `${error.message.replace(/\.$/, "")}.${age} Retrying.`);
}

async function poll() {
	clearTimeout(timer);
	if (polling || document.hidden || document.body.dataset.state === "locked") return;
	polling = true;
	const began = performance.now();
	await refresh().catch(fail);
	polling = false;
	timer = window.setTimeout(poll, Math.max(pollInterval - (performance.now() - began), pollInterval / 4));
}

document.documentElement.dataset.started = ""; // for load.js
find("#token-form").onsubmit = (event) => {
	event.preventDefault();
	const given = readCredential(tokenInput.value);
	tokenInput.value = "";
	if (given.token === undefined) return lock(given.problem);
	setToken(given.token);
	setState("loading");
	void poll();
};
find("#sign-out").onclick = () => {
	setToken("");
	location.reload(); // also ends the requests under way
};
document.addEventListener("visibilitychange", () => {
	if (document.hidden && document.body.dataset.state === "live") {
		setState("loading");
		document.title = `Sluice ${location.host}`;
	}
	void poll();
});
void poll();
