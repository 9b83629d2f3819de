// Chooses what the page shows, and draws all of it.

import { addressed, addressedRecords } from "./address.mjs";
import { isIntercepted } from "./api.mjs";
import { showUsage } from "./chart.mjs";
import { ownAddress } from "./credential.mjs";
import { find, setText } from "./dom.mjs";
import { isEarlierOpen } from "./earlier.mjs";
import { noteAim, showFleet } from "./fleet.mjs";
import { noteEnd } from "./following.mjs";
import { clock } from "./format.mjs";
import { follow, past } from "./history.mjs";
import { forgetClosed, showInbox } from "./inbox.mjs";
import { dropWaitingLookups } from "./lastrun.mjs";
import { lookUpLastWords } from "./lastwords.mjs";
import { showNotify } from "./notify.mjs";
import { paintNow } from "./paint.mjs";
import { awaitedHere, questions, syncQuestions } from "./questions.mjs";
import { forgetRecords, showRecords } from "./recordlist.mjs";
import { askingRows, codingTools, isForOthers, relay, rows } from "./rows.mjs";
import { guardingRuns } from "./runguard.mjs";
import { hasRuns, showRuns } from "./runs.mjs";
import { linkedQuestionNote, showSession } from "./session.mjs";
import { steadily } from "./steady.mjs";
import { listed } from "./pairs.mjs";
import { showUnapplied } from "./unconfirmed.mjs";
import { count, number } from "./words.mjs";

/** @type {Record<string, string[]>} the sections of each view */
const views = { loading: [], "sign-in": [], empty: ["empty"], fleet: ["inbox", "fleet"], session: ["session", "timeline", "inbox", "compose"], records: ["records"] };
const sections = new Set(Object.values(views).flat());

const interceptedText = "A proxy answers in the relay’s place. Your sign-in there has probably expired.";

let lostAt = 0;
let lostBecause = "";
let fleetScroll = 0;
/** @type {number | undefined} where the next redraw scrolls to */
let destination;
let isLinkShown = false;

/** Shows that the connection is lost, until a snapshot is complete. @param {string} reason */
export function markLost(reason) {
	lostAt ||= Date.now();
	lostBecause = reason;
	relay.live = false;
	relay.outdated = "";
	paintNow();
}

/** @param {string} reason the relay's */
export const outdatedText = (reason) => `What you see may be out of date: ${reason}.`;

function currentView() {
	if (!find("#sign-in").hidden) return "sign-in";
	if (!relay.loaded) return "loading";
	if (past) return "session";
	if (addressedRecords()) return "records";
	return rows.size + questions.size > 0 || isEarlierOpen ? "fleet" : "empty";
}

/** Brings all that the page derives from its address and its rows up to date. */
function sync() {
	const place = addressed(); // its fleet may depend on the rows
	follow(place);
	syncQuestions();
	const view = currentView();
	if (relay.live || relay.outdated || view === "sign-in") lostAt = 0;
	dropWaitingLookups();
	return { place, view };
}

const maxHiddenLookups = 50;

/** Keeps the title current, and draws neither cards nor sessions. */
export function drawHiddenPage() {
	sync();
	showTitle();
	forgetClosed();
	// Later events would push the words out of a lookup's reach.
	[...questions.values()].slice(-maxHiddenLookups).forEach(lookUpLastWords);
	showUnapplied(); // it must see an agent go offline and return
}

export function drawPage() {
	const { place, view } = sync();
	noteAim();
	const followEnd = noteEnd();
	guardingRuns(() => steadily(() => {
		document.body.dataset.view = view;
		document.documentElement.classList.toggle("wall", relay.loaded && !relay.mayControl && !relay.open);
		showTitle();
		showStatus(view);
		for (const id of sections) find(`#${id}`).hidden = !views[view].includes(id);
		find("#open-relay").hidden = !relay.open || view === "sign-in";
		for (const selector of ["#empty-token", "#empty .to-records", "#inbox .to-records"]) find(selector).hidden = relay.open;
		if (past && view === "session") showSession(past);
		const asker = view === "records" && addressedRecords();
		if (asker) showRecords(asker);
		else forgetRecords();
		const linked = showInbox(place);
		setText(find("#inbox-gone"), past && place?.question && !linked ? linkedQuestionNote(past, place.question) : "");
		if (view === "fleet") showRuns();
		showUnapplied();
		showNoQuestions();
		if (view === "fleet") showFleet();
		const hasUsage = showUsage(view === "fleet" || view === "empty");
		setText(find("#empty-title"), hasUsage ? "No sessions right now" : "No agents yet");
		showNotify();
		if (view === "session") followEnd(destination !== undefined);
		else if (destination !== undefined) scrollTo(0, destination);
		if (linked && !isLinkShown) find(".linked").scrollIntoView({ block: "nearest" });
		destination = undefined;
		isLinkShown ||= linked !== undefined;
	}));
}

function connectionState() {
	if (relay.live) return "live";
	if (relay.outdated) return "outdated";
	return lostAt ? "lost" : "connecting";
}

function connectionText() {
	const words = { live: relay.mayControl ? "Live" : "Live · view only", outdated: "Out of date", lost: "Disconnected", connecting: "Connecting" };
	return words[connectionState()];
}

function showTitle() {
	const open = awaitedHere(askingRows());
	document.title = `${open && relay.live ? `(${open}) ` : ""}${lostAt || relay.outdated ? `${connectionText()} · ` : ""}Sluice`;
}

/** @param {string} view */
function showStatus(view) {
	const open = awaitedHere(askingRows());
	const what = relay.loaded ? `Connection lost at ${clock(lostAt)}. What you see is out of date.` : "The relay cannot be reached.";
	document.body.dataset.connection = connectionState();
	setText(find("#status"), view === "sign-in" ? "" : connectionText());
	find("#account").hidden = view === "sign-in" || !relay.loaded || relay.open;
	setText(find("#account span"), relay.name ? "Signed in as " : "Signed in with a ");
	setText(find("#account bdi"), relay.name || "plain token");
	const trouble = lostAt ? `${lostBecause || what} Reconnecting…` : relay.outdated && outdatedText(relay.outdated);
	setText(find("#lost"), isIntercepted ? interceptedText : trouble);
	find("#reload").hidden = !isIntercepted;
	setText(find("#to-inbox b"), number(open));
	setText(find("#to-fleet b"), number(listed().size));
	find("#to-inbox").classList.toggle("waiting", open > 0);
}

/** Says which machines went offline while an agent worked or asked there, if any (R2872). */
function offlineText() {
	const cutOff = [...rows.values()].filter((row) => !row.heard && !isForOthers(row) && (row.stale_questions || (row.run && codingTools.has(row.agent))));
	const hosts = [...new Set(cutOff.map(({ host }) => host || "A machine"))];
	if (hosts.length === 0) return "";
	return `${hosts.length > 1 ? `${count(hosts.length, "machine")} are` : `${hosts[0]} is`} offline. An agent may be waiting there.`;
}

/** Writes what stands in place of questions. A run that has ended waits for a person too. */
function showNoQuestions() {
	const open = awaitedHere(askingRows());
	const offline = offlineText();
	const none = offline || (hasRuns ? "No questions for you." : "Nobody is waiting for you.");
	find("#inbox-clear").classList.toggle("offline", offline !== "");
	const clear = open ? `${count(open, "question")} in the inbox.` : none;
	setText(find("#inbox-clear"), relay.live ? clear : "Questions may be missing.");
}

const isFleetShown = () => !past && find("#records").hidden;

/** Shows what the address names. The focus goes to a heading, never to an answer. */
export function navigate() {
	const place = addressed();
	const heading = (place && "#session-title") ?? (addressedRecords() && "#records-title");
	if (isFleetShown()) fleetScroll = scrollY;
	destination = heading ? 0 : fleetScroll;
	isLinkShown = false;
	paintNow();
	if (relay.loaded) find(heading ?? "#inbox-title").focus({ preventScroll: true });
}

for (const id of ["inbox", "fleet"]) {
	find(`#to-${id}`).onclick = () => {
		if (!isFleetShown()) {
			fleetScroll = 0;
			location.hash = "";
			return;
		}
		find(`#${id}`).scrollIntoView();
		find(`#${id}-title`).focus({ preventScroll: true });
	};
}
find("#reload").onclick = () => location.reload(); // the proxy then leads to its sign-in
for (const element of document.querySelectorAll(".relay-url")) setText(element, `--url ${ownAddress()}`);
history.scrollRestoration = "manual";
