// What a user does with her messages and chats.
import assert from "node:assert/strict";
import { say } from "./site.mjs";
import { button, Chat, eventually, shown } from "./user.mjs";

/** @import { User } from "./user.mjs" */

/** @param {User} alice */
export async function change(alice) {
	const chat = new Chat(alice, "change");
	const first = await chat.open();
	const second = await chat.open();
	await chat.send(first, "Kept");
	await chat.ends("finished", "Kept");

	say("Regenerate replaces the reply in both tabs");
	await chat.send(first, "Say … again");
	await chat.streams("Say");
	alice.site.proceed();
	await chat.ends("finished", "Say … again");
	await button(second, "Regenerate").last().click();
	chat.lines.pop();
	await chat.streams("Say");
	alice.site.proceed();
	await chat.ends("finished", "Say … again");
	await chat.isSaved();

	say("an edit replaces its message and all that follows");
	first.once("dialog", (dialog) => dialog.accept("Edited"));
	await button(first, "Edit").first().click();
	chat.lines = ["user: Edited"];
	await chat.ends("finished", "Edited");

	say("an attachment of 900 kB reaches the model and the other tab");
	await first.getByLabel("Attachment").setInputFiles({ name: "receipt.png", mimeType: "image/png", buffer: Buffer.alloc(900_000) });
	await chat.send(first, "Look", "[receipt.png] Look");
	await chat.ends("finished", "image/png Look");

	say("a tool runs in the page, and its result counts once although two tabs are open");
	await chat.send(second, "time zone");
	await chat.ends("finished", "[timeZone: done] Europe/Lisbon");
	await chat.isSaved();

	say("the relay has the prompts and the tokens");
	const prompts = (await chat.events("run.started")).map(({ data }) => data?.prompt);
	assert.deepEqual(prompts, ["Kept", "Say … again", "Say … again", "Edited", "Look", "time zone", undefined]);
	assert.ok((await chat.listed()).usage?.output_tokens);
	await chat.close();
}

/** @param {User} alice */
export async function outgrowAPost(alice) {
	say("a chat goes on when it is larger than the 4 MiB that a post may have");
	const chat = new Chat(alice, "large");
	const tab = await chat.open();
	for (const name of ["one.png", "two.png"]) {
		await tab.getByLabel("Attachment").setInputFiles({ name, mimeType: "image/png", buffer: Buffer.alloc(1_700_000) });
		await chat.send(tab, "Look", `[${name}] Look`);
		await chat.ends("finished", "image/png Look");
	}
	await chat.send(tab, "Say … again");
	await chat.streams("Say");
	alice.site.proceed();
	await chat.ends("finished", "Say … again");

	say("so do Regenerate, an edit and a tool's result");
	await button(tab, "Regenerate").last().click();
	chat.lines.pop();
	await chat.streams("Say");
	alice.site.proceed();
	await chat.ends("finished", "Say … again");
	tab.once("dialog", (dialog) => dialog.accept("time zone"));
	await button(tab, "Edit").last().click();
	chat.lines.splice(-2, 2, "user: time zone");
	await chat.ends("finished", "[timeZone: done] Europe/Lisbon");
	await chat.isSaved();
	await chat.close();
}

/** @param {User} alice */
export async function switchChats(alice) {
	say("switching chats during a reply leaks no socket");
	const chat = new Chat(alice, "first");
	const sockets = new Set();
	const tab = await chat.open((page) => page.on("websocket", (socket) => {
		sockets.add(socket);
		socket.on("close", () => sockets.delete(socket));
	}));
	await chat.send(tab, "Still … here");
	await chat.streams("Still");
	for (let round = 0; round < 2; round++) {
		await tab.getByRole("link", { name: "second" }).click();
		await eventually(() => shown(tab), ["Send"]);
		await tab.getByRole("link", { name: "first" }).click();
		await chat.streams("Still");
	}
	alice.site.proceed();
	await chat.ends("finished", "Still … here");
	await eventually(() => sockets.size, 1); // the watch
	await chat.close();
}

/** @param {User} alice */
export async function remove(alice) {
	say("the server deletes a chat, but not during a reply");
	const chat = new Chat(alice, "delete");
	const status = async () => (await alice.context.request.delete(chat.api, { headers: { origin: alice.site.url } })).status();
	const tab = await chat.open();
	await chat.send(tab, "A … secret");
	await chat.streams("A");
	assert.equal(await status(), 409);
	alice.site.proceed();
	await chat.ends("finished", "A … secret");
	assert.equal(await status(), 204);
	assert.equal(await chat.listed(), undefined);
	assert.deepEqual(await chat.events("run.*", "x.*"), []);
	chat.lines = [];
	await chat.isSaved();
	await chat.send(tab, "Anew");
	await chat.ends("finished", "Anew");
	await chat.close();
}

/** @param {User} alice */
export async function recover(alice) {
	say("a tab runs the tool that was called while none was open");
	const chat = new Chat(alice, "recover");
	assert.equal(await chat.post("time zone"), 200);
	await eventually(async () => (await chat.listed())?.last_run?.outcome, "finished");
	const tab = await chat.open();
	chat.lines.push("user: time zone");
	await chat.ends("finished", "[timeZone: done] Europe/Lisbon");

	say("a refused prompt returns to the input, and its error stays");
	await tab.route(chat.api, async (route) => {
		if (route.request().method() === "POST") await chat.post("Faster … one");
		await route.continue();
	});
	await chat.send(tab, "Slower", "Faster … one");
	await chat.streams("Faster", "This chat is still replying.");
	await tab.unroute(chat.api);
	alice.site.proceed();
	await chat.ends("finished", "Faster … one", "This chat is still replying.");
	await button(tab, "Send").click();
	chat.lines.push("user: Slower");
	await chat.ends("finished", "Slower");
	await chat.close();
}
