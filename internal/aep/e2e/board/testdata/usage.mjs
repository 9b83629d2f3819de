// The scenario for usage over time.
import assert from "node:assert/strict";
import { connect } from "./agent.mjs";
import { until } from "./setup.mjs";
import { awaitConnection, awaitText, checkAccessible, newProfile, openTab } from "./tab.mjs";

const markup = `<img src=x>\u202e${"long".repeat(20)}`;

/** @param {string} day @param {string} project @param {number} dollars */
const earlier = (day, project, dollars) => ({ day, fleet: "blue", project, input_tokens: 1000, output_tokens: 0, tokens_without_cost: 0, cost: { USD: dollars } });

export async function usageIsCharted() {
	const agent = await connect();
	/** @param {string} sluiceproject @param {string} sluiceperson @param {object} [cost] */
	const spend = (sluiceproject, sluiceperson, cost) =>
		agent.start(crypto.randomUUID(), { sluiceproject, sluiceperson }).emit("x.sluice.usage.reported", { "gen_ai.usage.input_tokens": 1000, cost });
	spend("shop", "alice", { total: 3, currency: "USD" });
	spend(markup, "bob", { total: 2, currency: "USD" });
	spend("shop", "bob", { total: 40, currency: "EUR" });
	spend("wiki", "bob");
	await agent.flush();

	// The relay counts by the day of storing, so the test adds the earlier days to its answer.
	const profile = await newProfile({ width: 390 });
	/** @type {(string | null)[]} */
	const asked = [];
	let status = 0;
	await profile.route(/\/usage\?/, async (route) => {
		const query = new URL(route.request().url()).searchParams;
		asked.push(query.get("since"));
		if (status) return route.fulfill({ status, body: "no" });
		const json = await (await route.fetch()).json();
		if (query.get("since") === "30d" && json.by.includes("project")) json.rows.push(...["a", "b", "c", "d", "other"].map((name, i) => earlier(json.since, name, 10 + i)));
		return route.fulfill({ json });
	});
	const page = await openTab("token=secret-wall", profile);
	const usage = page.getByRole("region", { name: "Usage" });
	/** @param {string[]} want */
	const awaitLegend = (...want) => until(async () => String(await usage.locator("ol li").allTextContents()) === String(want));
	for (const text of ["€40.00 + $5.00", "4K tokens", "1K without a cost"]) await awaitText(page.locator("#usage-today"), text);
	await awaitText(usage, /Complete since .* UTC/);
	await awaitLegend("d$13.00", "c$12.00", "b$11.00", "a$10.00", "shop$3.00", "All others$16.00");
	await usage.getByRole("img", { name: "The highest is $60.00" }).waitFor();
	assert.equal(await page.locator("#chart-days > *").count(), 30);
	await usage.getByText("Show as a table").click();
	await usage.getByRole("row", { name: "$5.00 shop: $3.00 All others: $2.00" }).waitFor();

	await usage.getByLabel("How the chart is split").selectOption("By person");
	await awaitLegend("alice$3.00", "bob$2.00");
	await usage.getByLabel("What the chart shows").selectOption("Tokens");
	await awaitLegend("bob3K", "alice1K");

	// Timers are left alone, or the link would take the jump for a dead network.
	const skipMinute = () => page.evaluate(() => {
		const now = performance.now.bind(performance);
		performance.now = () => now() + 60_000;
	});
	/** @param {boolean} value */
	const hide = (value) => page.evaluate((hidden) => void Object.defineProperty(document, "hidden", { value: hidden, configurable: true }), value);
	await hide(true);
	await skipMinute();
	for (const sessions of [5, 6]) {
		spend("shop", markup);
		await awaitText(page.locator("#fleet-count"), `${sessions} sessions`);
	}
	assert.deepEqual(asked, ["30d", "30d"]);
	await hide(false);
	await until(async () => (await usage.locator("ol li").count()) === 3);
	await awaitText(usage.locator("ol"), markup.replace("\u202e", "\\u202e"));
	assert.deepEqual(asked, ["30d", "30d", "1d"]);
	await checkAccessible(page);

	status = 503;
	spend("shop", "alice");
	await skipMinute();
	await awaitText(usage, "may be out of date");
	status = 403;
	await skipMinute();
	await usage.waitFor({ state: "hidden" });
	await awaitConnection(page, "live");
	assert.equal(await page.locator("#trouble").isVisible(), false);
}
