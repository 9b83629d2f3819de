// Stop and approvals, from any tab and from nobody else.
import assert from "node:assert/strict";
import { say } from "./site.mjs";
import { button, Chat, eventually, options } from "./user.mjs";

/** @import { User } from "./user.mjs" */

const asking = /** @type {const} */ (["[credit: working]", "Refund 5 euros?"]);

/** @param {User} alice */
export async function stop(alice) {
	const chat = new Chat(alice, "stop");
	const first = await chat.open();

	say("the other worker refuses a prompt during a reply");
	await chat.send(first, "Stop me here … too late");
	await chat.streams("Stop me here");
	assert.equal(await chat.post("again"), 409);

	say("a double click on Stop in a second tab ends the reply, and not the next one");
	const second = await chat.open();
	await chat.streams("Stop me here");
	await button(second, "Stop").evaluate((/** @type {HTMLElement} */ element) => {
		element.click();
		element.click();
	});
	await chat.ends("cancelled", "Stop me here");
	await chat.send(second, "The next … reply");
	await chat.streams("The next");
	alice.site.proceed();
	await chat.ends("finished", "The next … reply");

	say("the second click of a double click does not send a draft");
	await second.getByLabel("Message").fill("A draft");
	await button(second, "Send").hover();
	await second.mouse.down({ clickCount: 2 });
	await second.mouse.up({ clickCount: 2 });
	assert.equal(await second.getByLabel("Message").inputValue(), "A draft");

	say("a Stop that arrives late spares the next reply");
	await chat.tabs.pop()?.close();
	const slow = await openSlowTab(chat);
	await chat.send(first, "One … ends");
	await chat.streams("One");
	await button(slow.tab, "Stop").click();
	await eventually(() => slow.held.length > 0, true);
	alice.site.proceed();
	await chat.ends("finished", "One … ends");

	say("the next reply begins, and that Stop arrives");
	await chat.send(first, "Two … goes on");
	await chat.streams("Two");
	// Her own client delivers it, because the tab closes its socket when it has waited long enough.
	const [{ type, data, run }] = slow.held;
	await assert.rejects(alice.client.command(chat.session, type, data, { attributes: { run } }), /that run has ended/);
	alice.site.proceed();
	await chat.ends("finished", "Two … goes on");
	await chat.isSaved();
	await chat.close();
}

/** Opens a tab whose Stop stays in the network, and returns the commands that are held there. @param {Chat} chat */
async function openSlowTab(chat) {
	/** @type {import("@sluice-relay/client").Event[]} */
	const held = [];
	const tab = await chat.open((page) => page.routeWebSocket(/./, (near) => {
		const far = near.connectToServer();
		near.onMessage((message) => {
			const frame = JSON.parse(String(message));
			if (frame.type === "control.cancel") held.push(frame);
			else far.send(message);
		});
	}));
	return { tab, held };
}

/** @param {User} alice @param {User} bob */
export async function approve(alice, bob) {
	const chat = new Chat(alice, "order-7");
	const { tabs } = chat;
	await chat.open();
	await chat.open();

	say("Deny and Stop both prevent a refund");
	await chat.send(tabs[1], "credit");
	await button(tabs[0], "Deny").click();
	await chat.ends("finished", "[credit: done] The refund was denied.");
	const events = await chat.events("tool.*", "attention.requested");
	const [call, asked] = events;
	assert.deepEqual(events.map(({ type, run, cause }) => [type, run, cause]), [
		["tool.requested", call.run, undefined], ["attention.requested", call.run, call.id], ["tool.completed", call.run, call.id],
	]);
	assert.deepEqual(asked.data?.for, ["alice"]);
	await chat.send(tabs[0], "credit");
	await chat.streams(...asking);
	await button(tabs[1], "Stop").click();
	await chat.ends("cancelled", "[credit: failed]");

	say("seven tabs find the open question");
	await chat.send(tabs[0], "credit");
	await chat.streams(...asking);
	while (tabs.length < 7) await chat.open();
	await chat.streams(...asking);

	await keepsOut(bob, chat);
	assert.deepEqual(alice.site.payments, []);

	say("an approval works from the seventh tab");
	await button(tabs[6], "Allow").click();
	await chat.ends("finished", "[credit: done] Refunded 5 euros.");
	await eventually(() => alice.site.payments, ["paid 5 euros to alice with the key credit"]);
	await chat.isSaved();
	await chat.close();
}

/** @param {User} alice */
export async function doubleClick(alice) {
	say("a double click on Allow answers only one of two questions");
	const chat = new Chat(alice, "order-8");
	const tab = await chat.open((page) => page.setViewportSize({ width: 600, height: 800 }));
	const paid = alice.site.payments.length;
	await chat.send(tab, "two credits");
	await chat.streams("[credit: working] [credit: working]", asking[1], asking[1]);
	// The page itself makes the second click, so that a busy machine cannot delay it.
	const second = await button(tab, "Allow").first().evaluateHandle((first) => {
		const { x, y, width, height } = first.getBoundingClientRect();
		const hit = new Promise((resolve) => {
			const observer = new MutationObserver(() => {
				if (first.isConnected) return;
				observer.disconnect();
				const target = document.elementFromPoint(x + width / 2, y + height / 2);
				target?.dispatchEvent(new MouseEvent("click", { bubbles: true, detail: 2 }));
				resolve(target?.textContent);
			});
			observer.observe(document.body, { childList: true, subtree: true });
		});
		return { hit };
	});
	await button(tab, "Allow").last().click({ trial: true }); // it waits until both take clicks
	await button(tab, "Allow").first().click();
	assert.equal(await second.evaluate(({ hit }) => hit), "Allow");
	await button(tab, "Deny").click();
	await eventually(async () => (await chat.events("run.*")).at(-1)?.type, "run.finished");
	assert.deepEqual((await chat.events("attention.answered")).map(({ data }) => data?.answer), [{ option: "allow" }, { option: "deny" }]);
	await eventually(() => alice.site.payments.length, paid + 1);
	await chat.close();
}

/** @param {User} bob @param {Chat} hers It has an open question. */
async function keepsOut(bob, hers) {
	say("a second user who posts her chat's ID gets a chat of his own");
	const his = new Chat(bob, hers.id);
	await his.send(await his.open(), "Hello");
	await his.ends("finished", "Hello");
	await his.close();

	say("his token sees and commands nothing of hers");
	assert.deepEqual((await bob.client.sessions({})).sessions.map((listed) => listed.session), [his.session]);
	const stream = await fetch(`${options.relay}/stream?cursor=start&live=0`, { headers: { authorization: `Bearer ${bob.token}` } });
	const visible = await stream.text();
	assert.match(visible, /Hello/);
	assert.doesNotMatch(visible, /alice/);
	const question = (await hers.listed()).questions?.[0];
	assert.ok(question);
	const attempts = [{}, { chatuser: "bob" }, { chatuser: "alice" }].flatMap((attributes) => [
		bob.client.command(hers.session, "control.cancel", { scope: "run" }, { attributes }),
		bob.client.command(hers.session, "control.attention.respond", { answer: { option: "allow" } }, { attributes, question }),
	]);
	await Promise.all(attempts.map((attempt) => assert.rejects(attempt, { kind: "refused" })));
}
