// The example's refunds, which wait in the transcript for the user or for staff.
import assert from "node:assert/strict";
import { say } from "./site.mjs";
import { answerAsStaff, button, Chat, eventually, refunded, waiting, waitingForStaff } from "./user.mjs";

/** @import { User } from "./user.mjs" */

/** @param {User} alice */
export async function byTheUser(alice) {
	const { site } = alice;
	const chat = new Chat(alice, "refund");
	const first = await chat.open();
	const second = await chat.open();
	const earlier = site.payments.length;

	say("a user denies a refund in her other tab");
	await chat.send(first, "refund");
	await chat.shows(...waiting);
	await button(second, "Deny").click();
	await chat.ends("finished", "[refund: denied] It was not approved.");

	say("a prompt declines her approval, and both tabs say so");
	await chat.send(first, "refund");
	await chat.shows(...waiting);
	chat.lines.push("assistant: [refund: denied]");
	await chat.send(first, "No");
	await chat.ends("finished", "No");

	say("her approval outlasts a killed worker, a reload and a post that fails");
	await chat.send(first, "refund");
	await chat.shows(...waiting);
	site.remove("SIGKILL");
	await site.addWorker();
	await first.reload();
	await chat.shows(...waiting);
	await first.route(chat.api, (route) => route.request().method() === "POST" ? route.fulfill({ status: 502, body: "Bad Gateway" }) : route.continue());
	await button(first, "Allow").click();
	await first.getByText("Bad Gateway").waitFor();
	await first.unrouteAll();
	assert.equal(site.payments.length, earlier);
	await button(first, "Send the answer again").click();
	await chat.ends("finished", refunded);
	await chat.isSaved();
	assert.match(site.payments.slice(earlier).join("\n"), /^paid 5 euros to alice with the key [\w-]{36}:1:[\w-]+$/);
	await chat.close();
}

/** @param {User} alice */
export async function byStaff(alice) {
	const { site } = alice;
	const chat = new Chat(alice, "staff");
	const tab = await chat.open();
	const earlier = site.payments.length;

	say("a prompt stays in the box while staff are asked, and a button cancels the request");
	const refusal = "That was not sent, because the chat was waiting for staff. Send it after their answer, or cancel the request.";
	await chat.send(tab, "large refund");
	await chat.shows(...waitingForStaff, "Send");
	await chat.send(tab, "thanks");
	chat.lines.pop();
	await chat.shows(...waitingForStaff, refusal, "Send");
	assert.equal(await tab.getByLabel("Message").inputValue(), "thanks");
	await button(tab, "Cancel the request").click();
	await chat.ends("finished", "[largeRefund: denied] It was not approved.", refusal);

	say("that button is still there beside a refund that she has allowed");
	const both = "assistant: [refund: working] [largeRefund: needs approval]";
	await chat.send(tab, "both refunds");
	await button(tab, "Allow").click();
	await chat.shows(both, waitingForStaff[1], "Send");
	await chat.send(tab, "thanks");
	chat.lines.pop();
	await chat.shows(both, waitingForStaff[1], refusal, "Send");
	await button(tab, "Cancel the request").click();
	await chat.ends("finished", "[refund: done] [largeRefund: denied] Refunded 5 euros.", refusal);

	await answerAsStaff(chat);
	say("Regenerate leaves a paid refund on the page");
	await button(tab, "Regenerate").last().click();
	await chat.shows("That would remove a call that may have been approved. Send a new message instead.", "Send");
	await eventually(() => site.payments.slice(earlier).map((line) => line.split(" ")[1]), ["5", "500", "500"]);
	await chat.close();
}
