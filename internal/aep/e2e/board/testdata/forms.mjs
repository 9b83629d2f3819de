// Scenarios for questions with fields and labels, which the JavaScript client asks.
import assert from "node:assert/strict";
import { connectClient } from "./served.mjs";
import { awaitText, button, checkAccessible, openBoard, press } from "./tab.mjs";

/** @import {Locator, Page} from "./tab.mjs" */

/** @param {Page} page @param {string} prompt */
const cardOf = (page, prompt) => page.locator(".question:visible", { hasText: prompt });

/** @param {Page | Locator} scope */
const eurosOf = (scope) => scope.getByRole("textbox", { name: "Euros" });

const note = "Late.\nSorry <b>again</b>";
const fields = [
	{ id: "euros", type: "number", label: "Euros", default: 120, min: 1, max: 120 },
	{ id: "note", type: "string", label: "Note", default: note },
	{ id: "mail", type: "boolean", label: "Send a mail", default: false },
];

export async function anAmountIsCorrected() {
	const sluice = await connectClient();
	for (const key of [undefined, "order-7"]) {
		const name = key ?? "live";
		const asking = sluice.session(name).ask(`Refund ${name}?`, { fields, ...(key && { key }) });
		const page = await openBoard(`token=secret-blue&session=${name}`);
		const card = cardOf(page, `Refund ${name}?`);
		const euros = eurosOf(card);
		assert.equal(await euros.inputValue(), "120");
		assert.equal(await card.getByRole("textbox", { name: "Note" }).inputValue(), "Late.\\u000aSorry <b>again</b>");
		assert.ok(await card.getByRole("radio", { name: "No" }).isChecked());
		assert.deepEqual(await card.locator(".answers button").allInnerTexts(), ["Deny", "Allow"]);
		await checkAccessible(page);

		const guest = await openBoard(`token=secret-guest&session=${name}`);
		if (key) await awaitText(guest, "hides the text");
		else assert.equal(await eurosOf(guest).inputValue(), "");
		assert.doesNotMatch(await guest.content(), /Sorry/);
		await guest.close();

		for (const unfit of ["121", "0", ""]) {
			await euros.fill(unfit);
			await press(button(card, "Allow"));
			assert.equal(await card.locator("input:invalid").count(), 1);
		}
		await euros.fill("80");
		await card.hover(); // keeps the closed card
		await press(button(card, "Allow"));
		const { allowed, values } = await asking;
		assert.deepEqual({ allowed, ...values }, { allowed: true, euros: 80, note, mail: false });
		const words = "Euros = 80; Note = Late. Sorry <b>again</b>; Send a mail = No";
		await awaitText(card.locator(".outcome"), words);
		assert.equal(await card.locator(".problem").innerText(), "");
		await page.reload();
		await awaitText(page.locator("#entries"), `Allowed by blue: ${words}`);
		await page.close();
	}
	await sluice.close();
}

export async function aNumberIsSentAsItWasMeant() {
	const sluice = await connectClient();
	const page = await openBoard();
	const sent = new Map([["8,50", 8.5], ["8.50", 8.5], ["0.125", 0.125], ["-0,125", -0.125], ["−3", -3], [" 1200 ", 1200], ["1,2000", 1.2], ["1234,567", 1234.567], [",5", 0.5], ["1.125", 1.125]]);
	const asking = sluice.session("a").ask("Book?", { fields: [
		{ id: "euros", type: "number", default: 80, min: 0 },
		{ id: "rate", type: "number", default: 1.375 },
		...[...sent.keys()].map((_, i) => ({ id: `n${i}`, type: "number", default: 1.125 })),
	] });
	const card = cardOf(page, "Book?");
	const euros = eurosOf(card);
	for (const [i, typed] of [...sent.keys()].entries()) await card.getByRole("textbox", { name: `N${i}` }).fill(typed);
	assert.deepEqual([await euros.getAttribute("inputmode"), await card.getByRole("textbox", { name: "Rate" }).getAttribute("inputmode")], ["decimal", "text"]);
	const refused = {
		"1,200": /Type 1200 if you mean thousands, or 1,2000 if/, "12.500": /two ways/, "1.200,50": /such as/, "1 200": /such as/, "8€": /such as/, "0x10": /such as/, "1e3": /such as/, "-": /such as/,
		"-1": /at least 0/, "9007199254740993": /too many digits/, "0.12345678901234567890": /too many digits/,
	};
	for (const [typed, advice] of Object.entries(refused)) {
		await euros.clear();
		await euros.pressSequentially(typed);
		await euros.press("Enter");
		assert.equal(await euros.inputValue(), typed);
		assert.match(await euros.evaluate((/** @type {HTMLInputElement} */ input) => input.validationMessage), advice, typed);
	}
	await euros.fill("80");
	await euros.hover();
	await page.mouse.wheel(0, 200);
	await euros.press("Enter");
	assert.deepEqual({ ...(await asking).values }, { euros: 80, rate: 1.375, ...Object.fromEntries([...sent.values()].map((value, i) => [`n${i}`, value])) });
	await sluice.close();
}

export async function anEditedTextKeepsItsLines() {
	const sluice = await connectClient();
	const asking = sluice.session("a").ask("Refund?", { fields });
	const card = cardOf(await openBoard(), "Refund?");
	await card.getByRole("textbox", { name: "Note" }).fill("Very late.\\u000aSee C:\\u0009");
	await press(button(card, "Allow"));
	assert.equal((await asking).values.note, "Very late.\nSee C:\\u0009"); // the initial text has no tab
	await sluice.close();
}

export async function aClosedCardShowsWhatWasAllowed() {
	const sluice = await connectClient();
	for (const key of [undefined, "order-7"]) {
		const prompt = `Refund ${key ?? "live"}?`;
		const asking = sluice.session(key ?? "live").ask(prompt, { fields, ...(key && { key }) });
		const mine = cardOf(await openBoard(), prompt);
		const theirs = cardOf(await openBoard(), prompt);
		await eurosOf(theirs).fill("50");
		await theirs.hover(); // keeps the closed card
		await eurosOf(mine).fill("80");
		await mine.getByRole("radio", { name: "Yes" }).check();
		await press(button(mine, "Allow"));
		await asking;
		await awaitText(theirs.locator(".outcome"), "Euros = 80");
		assert.equal(await eurosOf(theirs).inputValue(), "80");
		assert.ok(await theirs.getByRole("radio", { name: "Yes" }).isChecked());
	}
	await sluice.close();
}

export async function optionsBearTheirLabels() {
	const sluice = await connectClient();
	const labels = { allow: "Pay", deny: "Keep" };
	const plain = sluice.session("a").ask("Plain?", { labels });
	const form = sluice.session("b").ask("Form?", { labels, fields });
	const page = await openBoard();
	for (const prompt of ["Plain?", "Form?"]) {
		await cardOf(page, prompt).waitFor();
		assert.deepEqual(await cardOf(page, prompt).locator(".answers button:visible").allInnerTexts(), ["Keep", "Pay"]);
	}
	await press(button(cardOf(page, "Plain?"), "Pay"));
	assert.equal((await plain).allowed, true);
	await press(button(cardOf(page, "Form?"), "Keep"));
	const { allowed, values } = await form;
	assert.deepEqual([allowed, values], [false, undefined]);
	await sluice.close();
}
