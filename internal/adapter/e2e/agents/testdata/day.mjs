// The person's part of the day in board_test.go, on a phone. It prints what it
// has finished, or what went wrong.
import assert from "node:assert/strict";
import { addScreen, writePictures } from "./picture.mjs";
import { problems, tell, until } from "./setup.mjs";
import { awaitText, awaitTitle, button, checkAccessible, describeTabs, newProfile, scrollBackTo } from "./tab.mjs";

/** @import {Locator} from "./tab.mjs" */

/** @type {Record<"address" | "pictures" | "markup" | "instruction", string> & {likeQuestions: number}} */
const { address, pictures, markup, instruction, likeQuestions } = JSON.parse(process.argv[2] ?? "");

const page = await (await newProfile({ hasOwnClock: true, isMobile: true, deviceScaleFactor: pictures ? 2 : 1 })).newPage();
await page.setViewportSize({ width: 390, height: 844 });
page.on("pageerror", (error) => problems.push(`script error: ${error.stack}`));
page.on("dialog", (dialog) => problems.push(`a script ran: ${dialog.message()}`));

/** @param {string} text */
const question = (text) => page.locator(".question:not(.closed)", { hasText: text });

/** @param {string} project */
const endedRun = (project) => page.locator(".ended-run", { has: page.locator(".who", { hasText: project }) });

/** Taps again if the target has just moved, since it then ignores a tap. @param {Locator} target @param {() => Promise<boolean>} hasWorked */
const tap = (target, hasWorked) => until(async () => {
	await target.tap({ timeout: 2000 }).catch(() => {});
	return hasWorked();
});

/** @param {string} project */
const visit = (project) => tap(endedRun(project).getByRole("link"), () => page.evaluate(() => location.hash.includes("session=")));

/** Taps a button, and waits until the tool has taken the answer. @param {Locator} open @param {string | RegExp} name */
async function answer(open, name) {
	const card = page.locator(`[data-question="${await open.getAttribute("data-question")}"]`);
	await tap(button(card, name), () => button(card, name).isHidden());
	await awaitText(card, "taken effect");
}

/** Expects the markup as text, and no element made of it. @param {Locator} place */
async function expectText(place) {
	await awaitText(place, markup);
	assert.equal(await page.locator("body :is(script, [onerror], [href^=javascript])").count(), 0);
}

/** Checks what the page shows now. */
async function inspect() {
	assert.doesNotMatch(await page.locator("body").innerText(), /[\da-f]{8}-[\da-f]{4}-/, "the page shows a UUID");
	await checkAccessible(page);
}

/** @param {Locator} [top] what to scroll to; the top of the page by default */
async function photograph(top) {
	if (!pictures) return;
	await until(async () => (await page.locator(".question.closed").count()) === 0);
	await addScreen(page, top);
}

async function commandAndEdit() {
	const [edit, command] = [question("cart.go"), question("git switch -c fix-feed")];
	await awaitText(edit, "Add tax to the checkout");
	await awaitText(command, "Fix the dates in the feed");
	assert.deepEqual(await edit.locator(".removed, .added").allTextContents(), ["-\treturn sum\n", "+\treturn sum + Tax(sum)\n"]);
	await awaitText(edit.locator(".last-words"), "This also changes open carts.");
	await awaitText(command.locator(".last-words"), "I will fix that on a branch.");
	await awaitTitle(page, 2);
	await inspect();
	await photograph();
	await answer(edit, "Allow");
	await answer(command, "Allow");
	await expectText(question("Add File").locator(".added"));
	await answer(question("git tag"), "Allow git tag * for this session"); // the second tag does not ask
	await answer(question("Add File"), "Deny");
}

async function planAndForm() {
	const plan = question("Move search to SQLite");
	await plan.getByRole("heading", { name: "Risks" }).waitFor();
	await awaitText(plan, "Carry out this plan?");
	assert.equal(await plan.getByRole("listitem").count(), 4);
	await inspect();
	await plan.getByText("Give a reason").tap();
	await plan.getByLabel("Reason").fill("Name the risks");
	await answer(plan, "Deny");

	const revised = question("[link](javascript:alert(3))");
	await expectText(revised.locator(".plan").getByRole("heading"));
	await expectText(revised.getByRole("listitem"));
	await answer(revised, "Allow");

	const form = question("What becomes of the old index?");
	await awaitText(form, "Drops the table");
	assert.equal((await form.innerText()).split("What becomes").length, 2, "the form repeats its question");
	await expectText(form.locator(".description"));
	await button(form, "Decline").waitFor();
	await inspect();
	await form.getByRole("radio", { name: "Keep" }).tap();
	await answer(form, "Send");
}

async function endedRuns() {
	await awaitText(endedRun("shop"), "Shall I write the release notes too?");
	await awaitText(endedRun("blog"), "Failed");
	await awaitText(endedRun("blog"), "Your credit balance is too low.");
	assert.equal(await page.getByText("Nobody is waiting").count(), 0);
	await photograph();
}

/** @param {string} command @param {string} outcome */
const call = (command, outcome) => page.locator(`.part > .entry.tool[data-outcome=${outcome}]`, { has: page.locator(".command", { hasText: command }) });

/** Returns the content of a call, such as ".output". @param {Locator} entry @param {string} content */
async function unfold(entry, content) {
	const fold = entry.locator(`> [data-fold=${content.slice(1)}]`);
	// The content follows a moment later, and another tap would fold it again.
	await tap(fold.locator("> summary"), () => fold.evaluate((details) => details.hasAttribute("open")));
	await entry.locator(content).waitFor();
	return entry.locator(content);
}

/** Expects the messages and calls of the session's page, each with a part of its text. @param {string[]} parts */
async function expectConversation(parts) {
	const entries = page.locator(".part > :is(.reply, .tool)");
	await until(async () => (await entries.count()) >= parts.length);
	const texts = await entries.allInnerTexts();
	assert.deepEqual(texts.map((text, i) => (text.includes(parts[i] ?? "\0") ? parts[i] : text)), parts);
}

const leaveSession = () => page.getByRole("link", { name: "All sessions" }).tap();

/** Reads what both agents have said, run and changed. */
async function conversations() {
	await visit("shop");
	await expectConversation(["cart.go", "leaves out the tax", "cart.go", "git status", "v1.4.0-rc", "v1.4.0", "Shall I write the release notes too?"]);
	const edit = call("cart.go", "done").last();
	await awaitText(edit.locator(".asked"), "Allowed");
	await awaitText((await unfold(edit, ".diff")).locator(".added"), "return sum + Tax(sum)");
	await awaitText(await unfold(call("git status", "done"), ".output"), "?? cart.go");
	await inspect();
	await photograph(page.locator(".part > .entry.reply").first());
	await leaveSession();

	await visit("blog");
	await expectConversation(["lack a time zone", "git switch", "cat feed.xml", "The feed is missing", "feed.xml", ".git/notes"]);
	await expectText(page.locator(".part > .entry.reply").last());
	await awaitText(call("cat feed.xml", "failed"), "exit 1");
	await awaitText(await unfold(call("cat feed.xml", "failed"), ".output"), "No such file");
	await awaitText((await unfold(call("feed.xml", "done"), ".diff")).locator(".added"), "<updated>12:00Z</updated>");
	await call(".git/notes", "denied").waitFor();
	await inspect();
	await leaveSession();
}

/** Returns the first Allow that can be pressed without scrolling. */
const allowOnScreen = () => page.evaluate(() => {
	for (const allow of document.querySelectorAll(".options .primary:enabled:not([aria-disabled])")) {
		const { x, y, width, height } = allow.getBoundingClientRect();
		const point = { x: x + width / 2, y: y + height / 2 };
		if (allow.contains(document.elementFromPoint(point.x, point.y))) return { ...point, text: allow.closest("article")?.innerText };
	}
	return undefined;
});

async function replyAndLikeQuestions() {
	await expectText(endedRun("blog").getByRole("heading"));
	await expectText(endedRun("blog").locator(".said, .lack"));
	await endedRun("shop").getByLabel("Next instruction").fill(instruction);
	await tap(button(endedRun("shop"), "Say"), () => page.evaluate(() => [...document.querySelectorAll("textarea")].every((box) => !box.value)));
	await endedRun("shop").waitFor({ state: "detached" });
	await expectText(question("cart.go").locator(".added"));
	await answer(question("cart.go"), "Allow");
	await expectText(button(question("./notes"), /for this session/));
	await inspect();
	await answer(question("./notes"), /for this session/);

	for (let n = 1; n <= likeQuestions; n++) {
		const open = question(`touch ~/note-${n}`);
		await open.waitFor();
		await until(async () => {
			await page.clock.fastForward(500); // the board's pauses are for a person
			const allow = await allowOnScreen();
			if (allow?.text?.includes(`touch ~/note-${n}\n`)) await page.touchscreen.tap(allow.x, allow.y);
			return button(open, "Allow").isHidden();
		});
	}
	await expectText(endedRun("shop").locator(".said"));
	await awaitText(endedRun("shop"), "Anything else?");
	assert.match(await endedRun("shop").locator(".said").innerText(), /^…(One|more|note|is|written\.) /);
	await inspect();
}

async function sessionPages() {
	await visit("shop");
	await awaitText(page.locator("#entries"), "Anything else?");
	await scrollBackTo(page, instruction);
	assert.doesNotMatch(await page.locator("#entries").innerText(), /Your operator|task-notification/);
	assert(await button(page, "Stop").isHidden(), "an idle session offers Stop");
	await leaveSession();
	await visit("blog");
	await expectText(page.locator("#session-title"));
	await expectText(page.locator("#session-failure"));
	await inspect();
}

setInterval(tell, 10_000, "busy"); // each wait has its own limit
try {
	await page.goto(address);
	await commandAndEdit();
	tell("a command and an edit");
	await planAndForm();
	await endedRuns();
	await conversations();
	if (pictures) await writePictures(pictures);
	tell("a plan, a form and two ended runs");
	await replyAndLikeQuestions();
	await sessionPages();
	assert.deepEqual(problems, []);
	tell("the whole day");
} catch (error) {
	tell([...(await describeTabs()), ...problems, /** @type {Error} */ (error).stack].join("\n"));
}
