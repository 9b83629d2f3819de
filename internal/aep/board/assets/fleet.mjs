// The fleet: totals, the search, and sessions by project. A large fleet shows
// the top of each list, so the document stays small however many rows there are.

import { addressOf } from "./address.mjs";
import { byIndex, children, find, renderList, setText } from "./dom.mjs";
import { failureOf } from "./lastrun.mjs";
import { nameOf } from "./names.mjs";
import { paintNow, repaint } from "./paint.mjs";
import { isForOthers, stateOf } from "./rows.mjs";
import { listed } from "./twins.mjs";
import { spending } from "./usage.mjs";
import { keyOf, placeKey } from "./wire.mjs";
import { age, capital, count, fleetName, joined, number, ownerOf } from "./words.mjs";

/** @import {Spending} from "./usage.mjs" */
/** @import {Row} from "./wire.mjs" */
/** @typedef {{key: string, project: string, title: string, rows: Row[], spent: Spending}} Group */

const states = ["waiting", "active", "idle", "paused", "stale", "silent", "ended"];
const rareStates = ["paused", "stale", "silent"];
// Active and idle share a rank, or rows would change places with every run.
const ranks = new Map([["waiting", 0], ["stale", 2], ["silent", 2], ["ended", 3]]);
const rowBudget = 40; // shared by the groups, until the user asks for more
const fewestRows = 3;
const moreRows = 50;
const moreGroups = 24;
const costliest = 5;

const search = /** @type {HTMLInputElement} */ (find("#search"));
/** @type {WeakMap<Row, string>} */
const searchTexts = new WeakMap();
let onlyState = "";
let groupLimit = moreGroups;

/** @param {string} a @param {string} b */
const compare = (a, b) => Number(a > b) - Number(a < b);

/** @param {Row} row */
const rank = (row) => ranks.get(stateOf(row)) ?? 1;

/** @param {Row} row */
function searchText(row) {
	let all = searchTexts.get(row);
	if (all === undefined) {
		const prompts = row.questions?.map((event) => event?.data?.prompt).filter((prompt) => typeof prompt === "string") ?? [];
		all = [row.session, nameOf(row), row.label, failureOf(row), row.project, row.fleet, ownerOf(row), row.tool, stateOf(row), ...prompts].join("\n").toLowerCase();
		searchTexts.set(row, all);
	}
	return all;
}

/** Groups rows by project, the costliest first. @param {Row[]} all @returns {Group[]} */
function grouped(all) {
	/** @type {Map<string, Row[]>} */
	const byProject = new Map();
	for (const row of all) {
		const key = keyOf(row.project, row.fleet);
		if (!byProject.get(key)?.push(row)) byProject.set(key, [row]);
	}
	return [...byProject].map(([key, members]) => {
		const { project = "", fleet } = members[0];
		return { key, project, title: joined(project || "No project", fleetName(fleet)), rows: members, spent: spending(members) };
	}).sort((a, b) => b.spent.weight - a.spent.weight || compare(a.key, b.key));
}

/** @param {Row[]} all @param {string} state */
const countIn = (all, state) => all.reduce((n, row) => n + Number(stateOf(row) === state), 0);

export function showFleet() {
	const all = [...listed().values()];
	const terms = search.value.toLowerCase().split(/\s+/).filter(Boolean);
	const found = all.filter((row) => (!onlyState || stateOf(row) === onlyState) && terms.every((term) => searchText(row).includes(term)));
	const projects = grouped(all);
	const groups = found.length === all.length ? projects : grouped(found);
	showStates(all);
	showSpending(all, projects);
	const sessions = count(all.length, "session");
	setText(find("#fleet-count"), found.length < all.length ? `${number(found.length)} of ${sessions}` : sessions);
	setText(find("#no-match"), found.length ? "" : "No session matches.");
	const share = found.length <= rowBudget ? rowBudget : Math.max(Math.floor(rowBudget / groups.length), fewestRows);
	renderList(find("#groups"), "group", groups.slice(0, groupLimit), (group) => group.key, (element, group) => showGroup(element, group, share));
	find("#groups-more").hidden = groups.length <= groupLimit;
	setText(find("#groups-more"), `Show more projects (${number(Math.max(groups.length - groupLimit, 0))})`);
}

/** @param {Row[]} all */
function showStates(all) {
	const tiles = states.map((state) => ({ state, n: countIn(all, state) })).filter(({ state, n }) => n || state === onlyState || !rareStates.includes(state));
	renderList(find("#states"), "state", tiles, (tile) => tile.state, (button, { state, n }) => {
		setText(find("strong", button), number(n));
		showState(find(".state", button), state);
		button.ariaPressed = String(state === onlyState);
		button.onclick = () => {
			onlyState = state === onlyState ? "" : state;
			repaint();
		};
	});
}

/** @param {Row[]} all @param {Group[]} projects */
function showSpending(all, projects) {
	const total = spending(all);
	const top = projects.slice(0, costliest).filter(({ spent }) => spent.cost);
	find("#spend").hidden = !total.cost && !total.tokens;
	setText(find("#cost"), total.cost || "–");
	setText(find("#tokens"), total.tokens || "–");
	find("#costs").hidden = top.length < 2;
	renderList(find("#costs"), "cost", top, byIndex, (item, { title, spent }) => {
		setText(find("bdi", item), title);
		setText(find(".amount", item), spent.cost);
		find("i", item).style.width = `${100 * spent.weight / top[0].spent.weight}%`;
	});
}

/** @param {HTMLElement} element @param {Group} group @param {number} share */
function showGroup(element, group, share) {
	const limit = share + Number(element.dataset.extra ?? 0);
	const [waiting, active] = [countIn(group.rows, "waiting"), countIn(group.rows, "active")];
	element.dataset.project = group.project;
	setText(find("h3", element), group.title);
	setText(find(".amount", element), group.spent.cost);
	setText(find(".counts", element), joined(count(group.rows.length, "session"), waiting ? `${number(waiting)} waiting` : active && `${number(active)} active`));
	setText(find(".tokens", element), group.spent.tokens && `${group.spent.tokens} tokens`);
	group.rows.sort((a, b) => rank(a) - rank(b) || Number(isForOthers(a)) - Number(isForOthers(b)) || compare(a.session, b.session));
	renderList(find("ul", element), "row", group.rows.slice(0, limit), placeKey, showRow);
	const more = find(".more", element);
	more.hidden = group.rows.length <= limit;
	setText(more, `Show more (${number(Math.max(group.rows.length - limit, 0))})`);
	more.onclick = () => {
		element.dataset.extra = String(limit - share + moreRows);
		paintNow();
		children(find("ul", element))[limit]?.querySelector("a")?.focus();
	};
}

/** @param {HTMLElement} item @param {Row} row */
function showRow(item, row) {
	if (!item.dataset.session) {
		item.dataset.session = row.session;
		find("a", item).setAttribute("href", addressOf(row));
	}
	const state = stateOf(row);
	const name = nameOf(row);
	setText(find(".name", item), name);
	setText(find(".failure", item), failureOf(row));
	showState(find(".state", item), state, state === "active" ? row.tool : "");
	setText(find(".who", item), joined(!row.heard && row.state === "waiting" && "not heard from", row.incomplete && "may lack events", row.parent && "subagent", row.label !== name && row.label, ownerOf(row)));
	setText(find(".amount", item), spending([row]).cost);
	setText(find("time", item), age(row.since));
}

/** @param {HTMLElement} element @param {string} state @param {string} [detail] */
export function showState(element, state, detail) {
	if (element.dataset.state !== state) element.dataset.state = state;
	setText(element, joined(capital(state), detail));
}

search.oninput = () => repaint();
find("#groups-more").onclick = () => {
	const first = groupLimit;
	groupLimit += moreGroups;
	paintNow();
	children(find("#groups"))[first]?.querySelector("a")?.focus();
};
