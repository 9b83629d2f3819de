import { connect } from "@sluice-relay/client";
import { Chat } from "./plain-chat.mjs";
import { SluiceTransport } from "./transport.mjs";

const element = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const report = (/** @type {Error} */ error) => element("problem").replaceChildren(error.message);
const api = `/chats/${encodeURIComponent(location.hash.slice(1) || "first")}`;
const load = () => fetch(api).then((response) => response.json());
const { url, session } = await load();
const sluice = connect({ url, token: () => fetch("/token").then((response) => response.text()) });
const transport = new SluiceTransport({ sluice, session, api });
const chat = new Chat({ transport, onError: report }, (messages) => {
	const lines = messages.map(({ role, parts }) => `${role}: ${parts.map((part) => part.type === "text" ? part.text : "").join("")}`);
	element("log").textContent = lines.join("\n"); // never innerHTML
});

const form = document.forms[0];
form.addEventListener("submit", (event) => {
	event.preventDefault();
	element("problem").replaceChildren();
	chat.sendMessage({ text: form.prompt.value });
	form.reset();
});
element("stop").onclick = () => transport.stop().catch(report);
transport.watch({
	async onChange() {
		chat.messages = (await load()).messages;
		chat.resumeStream();
	},
	onQuestions([question]) {
		element("ask").hidden = !question;
		element("question").textContent = question?.data?.prompt;
		element("allow").onclick = () => transport.answer(question, "allow").catch(report);
		element("deny").onclick = () => transport.answer(question, "deny").catch(report);
	},
}).catch(report);
