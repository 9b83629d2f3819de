// The fleet: its states, the search, and sessions by project. A large fleet shows
// the top of each list, so the document stays small however many rows there are.

import { addressOf } from "./address.mjs";
import { children, find, renderList, setText } from "./dom.mjs";
import { draftOf, setDraft } from "./drafts.mjs";
import { earlierDays } from "./earlier.mjs";
import { keptOf, untakenNote } from "./kept.mjs";
import { failureOf, knownPauseTime } from "./lastrun.mjs";
import { nameOf } from "./names.mjs";
import { paintNow, repaint } from "./paint.mjs";
import { isMine, now, perRow, stateOf } from "./rows.mjs";
import { listed } from "./pairs.mjs";
import { isAimedAt } from "./steady.mjs";
import { spending } from "./usage.mjs";
import { keyOf, placeKey } from "./wire.mjs";
import { age, capital, count, fleetName, joined, number, ownerOf } from "./words.mjs";

/** @import {Row} from "./wire.mjs" */
/** @typedef {{key: string, project?: string, title: string, whose?: string, rows: Row[]}} Group Those of a project, or of an earlier day. */
/** @typedef {{row: Row, isOwn: boolean, quiet: number}} Ranked A row, with what decides its place. */

const states = ["waiting", "active", "idle", "paused", "stale", "silent", "ended"];
const rareStates = ["paused", "stale", "silent"];
const rowBudget = 40; // shared by the groups, until the user asks for more
const fewestRows = 3;
const moreRows = 50;
const moreGroups = 24;
const minute = 60_000;
const searchName = keyOf("search");
const stateName = keyOf("state");

const search = /** @type {HTMLInputElement} */ (find("#search"));
const projects = find("#groups");
/** @type {boolean | undefined} at the projects, when the redraw began */
let isAimed;
let groupLimit = moreGroups;

/** @param {string} a @param {string} b */
const compare = (a, b) => Number(a > b) - Number(a < b);

const sinceOf = perRow((row) => Date.parse(row.since) || 0);
const projectKey = perRow((row) => keyOf(row.project, row.fleet));

/**
 * Returns for how long a session has been quiet; a question comes before all. It counts
 * whole minutes, or the rows of a busy fleet would change places with every run.
 * @param {Row} row @param {number} time
 */
function quietFor(row, time) {
	const state = stateOf(row);
	if (state === "waiting") return -1;
	return state === "active" ? 0 : Math.max(Math.floor((time - sinceOf(row)) / minute), 0);
}

/** @param {Row} row @param {number} time @returns {Ranked} */
const ranked = (row, time) => ({ row, isOwn: isMine(row), quiet: quietFor(row, time) });

/** Puts the user's own sessions first, and then those with the latest activity (R2867). @param {Ranked} a @param {Ranked} b */
function byRank(a, b) {
	return Number(b.isOwn) - Number(a.isOwn) || a.quiet - b.quiet || compare(a.row.project ?? "", b.row.project ?? "") || compare(a.row.session, b.row.session);
}

/** @param {Row[]} all */
function ordered(all) {
	const time = now();
	return all.map((row) => ranked(row, time)).sort(byRank).map(({ row }) => row);
}

/** @param {Row[]} all */
const endedLast = (all) => all.toSorted((a, b) => Number(a.state === "ended") - Number(b.state === "ended"));

const searchText = perRow((row) => {
	const prompts = row.questions?.map((event) => event?.data?.prompt).filter((prompt) => typeof prompt === "string") ?? [];
	return [row.session, nameOf(row), row.label, failureOf(row), row.project, row.fleet, ownerOf(row), row.tool, stateOf(row), ...prompts].join("\n").toLowerCase();
});

/**
 * Groups rows by project, with the user's own apart. A group stands where its most recent row would.
 * Its rows are not sorted, because most groups of a large fleet are not drawn.
 * @param {Row[]} all @returns {Group[]}
 */
function grouped(all) {
	/** @type {Map<string, {first: Ranked, rows: Row[]}>} */
	const own = new Map();
	/** @type {typeof own} */
	const others = new Map();
	const time = now();
	for (const row of all) {
		const entry = ranked(row, time);
		const groups = entry.isOwn ? own : others;
		const key = projectKey(row);
		const group = groups.get(key);
		if (!group) {
			groups.set(key, { first: entry, rows: [row] });
			continue;
		}
		group.rows.push(row);
		if (byRank(entry, group.first) < 0) group.first = entry;
	}
	return [...own.values(), ...others.values()].sort((a, b) => byRank(a.first, b.first)).map(({ first, rows }) => {
		const { project = "", fleet } = first.row;
		const people = own.size > 0 && !first.isOwn ? "others" : "";
		return { key: keyOf(project, fleet, people), project, title: project || "No project", whose: joined(fleetName(fleet), people), rows };
	});
}

/** Call it before a redraw changes anything. After a change, the browser would have to lay the page out to answer. */
export function noteAim() {
	isAimed = find("#fleet").hidden ? undefined : isAimedAt(projects); // a hidden list has no place yet
}

/**
 * Keeps the order on the screen while the user aims at a project's row (R4663). What is new comes last.
 * @template T @param {HTMLElement} list @param {T[]} items @param {(item: T) => string} key
 */
function steadied(list, items, key) {
	if (!isAimed || !projects.contains(list)) return items;
	const places = new Map(children(list).map((child, i) => [child.dataset.key, i]));
	return items.map((item) => ({ item, place: places.get(key(item)) ?? places.size }))
		.sort((a, b) => a.place - b.place)
		.map(({ item }) => item);
}

/** @param {Row[]} all @param {string} state */
const countIn = (all, state) => all.reduce((n, row) => n + Number(stateOf(row) === state), 0);

export function showFleet() {
	isAimed ??= isAimedAt(projects);
	const all = [...listed().values()];
	const onlyState = draftOf(stateName);
	if (search.value !== draftOf(searchName)) search.value = draftOf(searchName);
	const terms = search.value.toLowerCase().split(/\s+/).filter(Boolean);
	const matches = (/** @type {Row} */ row) => (!onlyState || stateOf(row) === onlyState) && terms.every((term) => searchText(row).includes(term));
	const found = all.filter(matches);
	const groups = steadied(projects, grouped(found), (group) => group.key);
	showStates(all, onlyState);
	const sessions = count(all.length, "session");
	setText(find("#fleet-count"), found.length < all.length ? `${number(found.length)} of ${sessions}` : sessions);
	setText(find("#no-match"), found.length || !all.length ? "" : "No current session matches.");
	const share = found.length <= rowBudget ? rowBudget : Math.max(Math.floor(rowBudget / groups.length), fewestRows);
	renderList(projects, "group", groups.slice(0, groupLimit), (group) => group.key, (element, group) => showGroup(element, group, share));
	find("#groups-more").hidden = groups.length <= groupLimit;
	setText(find("#groups-more"), `Show more projects (${number(Math.max(groups.length - groupLimit, 0))})`);
	const days = [...earlierDays(matches, terms.length > 0)].map(([title, members]) => ({ key: title, title, rows: members }));
	renderList(find("#days"), "group", days, (day) => day.key, (element, day) => showGroup(element, day, Infinity));
}

/** @param {Row[]} all @param {string} onlyState */
function showStates(all, onlyState) {
	const counts = Object.fromEntries(states.map((state) => [state, 0]));
	for (const row of all) counts[stateOf(row)]++;
	const tiles = states.map((state) => ({ state, n: counts[state] })).filter(({ state, n }) => n || state === onlyState || !rareStates.includes(state));
	renderList(find("#states"), "state", tiles, (tile) => tile.state, (button, { state, n }) => {
		setText(find("strong", button), number(n));
		showState(find(".state", button), state);
		button.ariaPressed = String(state === onlyState);
		button.onclick = () => {
			setDraft(stateName, state === draftOf(stateName) ? "" : state);
			repaint();
		};
	});
}

/** @param {HTMLElement} element @param {Group} group @param {number} share */
function showGroup(element, group, share) {
	const limit = share + Number(element.dataset.extra ?? 0);
	const [waiting, active] = [countIn(group.rows, "waiting"), countIn(group.rows, "active")];
	const isDay = group.project === undefined;
	if (!isDay) element.dataset.project = group.project;
	setText(find(".subject", element), group.title);
	setText(find(".whose", element), group.whose ?? "");
	setText(find(".counts", element), joined(count(group.rows.length, "session"), waiting ? `${number(waiting)} waiting` : active && `${number(active)} active`));
	const list = find("ul", element);
	const inOrder = isDay ? ordered(group.rows) : endedLast(ordered(group.rows));
	renderList(list, "row", steadied(list, inOrder, placeKey).slice(0, limit), placeKey, (item, row) => showRow(item, row, isDay));
	const more = find(".more", element);
	more.hidden = group.rows.length <= limit;
	setText(more, `Show more (${number(Math.max(group.rows.length - limit, 0))})`);
	more.onclick = () => {
		element.dataset.extra = String(limit - share + moreRows);
		paintNow();
		children(list)[limit]?.querySelector("a")?.focus();
	};
}

/** @param {HTMLElement} item @param {Row} row @param {boolean} namesProject */
function showRow(item, row, namesProject) {
	if (!item.dataset.session) {
		item.dataset.session = row.session;
		find("a", item).setAttribute("href", addressOf(row));
	}
	const state = stateOf(row);
	const name = nameOf(row);
	setText(find(".name", item), name);
	setText(find(".failure", item), failureOf(row));
	showState(find(".state", item), state, state === "active" ? row.tool : "");
	showWho(find(".who", item), row, namesProject);
	setText(find(".amount", item), spending([row]).cost);
	setText(find("time", item), age(state === "paused" ? knownPauseTime(row) : row.since));
}

/** Shows warnings and the person whole, and as much of the rest as fits. @param {HTMLElement} element @param {Row} row @param {boolean} namesProject */
function showWho(element, row, namesProject) {
	const isOffline = !row.heard && row.state === "waiting" && !keptOf(row).some(({ open_questions: open }) => open);
	const whole = joined(isOffline && "offline", untakenNote(row), row.incomplete && "may lack events", row.person);
	const project = namesProject && joined(row.project, fleetName(row.fleet));
	const rest = joined(project, row.parent && "subagent", row.label !== nameOf(row) && row.label, row.host, row.agent);
	setText(find(".whole", element), whole);
	setText(find(".rest", element), whole && rest ? ` · ${rest}` : rest);
}

/** @param {HTMLElement} element @param {string} state @param {string} [detail] */
export function showState(element, state, detail) {
	if (element.dataset.state !== state) element.dataset.state = state;
	setText(element, joined(capital(state), detail));
}

search.oninput = () => {
	setDraft(searchName, search.value);
	repaint();
};
find("#groups-more").onclick = () => {
	const first = groupLimit;
	groupLimit += moreGroups;
	paintNow();
	children(projects)[first]?.querySelector("a")?.focus();
};
