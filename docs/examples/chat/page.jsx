import { useChat } from "@ai-sdk/react";
import { connect } from "@sluice-relay/client";
import { SluiceTransport } from "@sluice-relay/client/ai-sdk";
import { lastAssistantMessageIsCompleteWithToolCalls } from "ai";
import { StrictMode, useEffect, useMemo, useState, useSyncExternalStore } from "react";
import { createRoot } from "react-dom/client";
import { Composer, Message, Question } from "./views.jsx";

/** @import { Event } from "@sluice-relay/client" */
/** @import { Refusal } from "@sluice-relay/client/ai-sdk" */

/** @param {string} path */
async function get(path) {
	const response = await fetch(path);
	if (!response.ok) throw new Error(`${path} has the status ${response.status}`);
	return response;
}

const { url, prefix } = await (await get("/me")).json();
const sluice = connect({ url, token, keepToken: true });

async function token() {
	const response = await fetch("/token");
	if (response.status === 401 || response.status === 403) return ""; // the user is signed out
	if (!response.ok) throw new Error(`/token has the status ${response.status}`);
	return response.text();
}

const timeZone = () => Intl.DateTimeFormat().resolvedOptions().timeZone;

/** @param {{id: string}} props */
function Chat({ id }) {
	const api = `/chats/${id}`;
	const transport = useMemo(() => new SluiceTransport({ sluice, session: prefix + id, api }), [id, api]);
	const [questions, setQuestions] = useState(/** @type {Event[]} */ ([]));
	const [refusal, setRefusal] = useState(/** @type {Refusal | undefined} */ (undefined));
	const { messages, setMessages, sendMessage, regenerate, resumeStream, addToolOutput, status, error } = useChat({
		transport,
		resume: true,
		sendAutomaticallyWhen: lastAssistantMessageIsCompleteWithToolCalls,
		onToolCall({ toolCall: { toolName, toolCallId } }) {
			if (toolName !== "timeZone") return;
			addToolOutput({ tool: toolName, toolCallId, output: timeZone() });
		},
	});

	useEffect(() => {
		const watching = new AbortController();
		transport.watch({
			signal: watching.signal,
			async onChange() {
				const transcript = await (await get(api)).json();
				setMessages(transcript);
				resumeStream();
				return transcript;
			},
			onQuestions: setQuestions,
			onRefusal: setRefusal,
			repeatable: { timeZone },
			addToolOutput,
		});
		return () => watching.abort();
	}, [transport, api, setMessages, resumeStream, addToolOutput]);

	const isBusy = status === "submitted" || status === "streaming";
	const problem = error ?? refusal?.error;
	return <main>
		{messages.map((message) => <Message key={message.id} {...{ message, isBusy, sendMessage, regenerate }} />)}
		{questions.map((question) => <Question key={question.id} question={question} answer={(option) => transport.answer(question, option)} />)}
		{problem && <p role="alert">{problem.message}</p>}
		<Composer isBusy={isBusy} refusal={refusal} send={sendMessage} stop={() => transport.stop()} />
	</main>;
}

/** @param {() => void} notify */
function onNavigation(notify) {
	addEventListener("hashchange", notify);
	return () => removeEventListener("hashchange", notify);
}

function App() {
	const id = useSyncExternalStore(onNavigation, () => /^#([\w-]{1,64})$/.exec(location.hash)?.[1] ?? "first");
	return <>
		<nav>{["first", "second", "third"].map((name) => <a key={name} href={`#${name}`} aria-current={name === id}>{name}</a>)}</nav>
		<Chat key={id} id={id} />
	</>;
}

createRoot(/** @type {HTMLElement} */ (document.getElementById("root"))).render(<StrictMode><App /></StrictMode>);
