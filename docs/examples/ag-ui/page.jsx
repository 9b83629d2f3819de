import { CopilotChat, CopilotChatAssistantMessage, CopilotKitProvider, useAgent } from "@copilotkit/react-core/v2";
import { useEffect, useRef, useState } from "react";
import { createRoot } from "react-dom/client";
import { useQuestions } from "./questions.jsx";

// With rehype-harden 1.1.12, CopilotKit's Markdown stays at a paragraph's first word unless each text gets a new key.
const { MarkdownRenderer } = CopilotChatAssistantMessage;
/** @param {import("react").ComponentProps<typeof MarkdownRenderer>} props */
const Markdown = (props) => <MarkdownRenderer key={props.content} mode="static" {...props} />;
const messageView = { assistantMessage: { markdownRenderer: Markdown } };

/** @typedef {{text: string, isWait?: boolean}} Problem It goes when the user types or answers. A wait also ends with the run that caused it. */
const askedFirst = { text: "Answer the question first.", isWait: true };

/** @param {{threadId: string}} props */
function Chat({ threadId }) {
	const { agent } = useAgent();
	const [problem, setProblem] = useState(/** @type {Problem | undefined} */ (undefined));

	// CopilotChat connects when it is mounted, so a new key reconnects it. The input box's text must outlive that.
	const [key, setKey] = useState(0);
	const [isBehind, setBehind] = useState(false);
	const [draft, setDraft] = useState("");
	useEffect(() => {
		if (!isBehind) return undefined;
		const timer = setTimeout(() => {
			setBehind(false);
			setKey((old) => old + 1);
		}, 2000);
		return () => clearTimeout(timer);
	}, [isBehind]);

	// A prompt whose run has not started goes back into the input box.
	const unsent = useRef(/** @type {{id: string, content?: unknown} | undefined} */ (undefined));
	function takeBack() {
		const prompt = unsent.current;
		unsent.current = undefined;
		if (!prompt) return false;
		agent.setMessages(agent.messages.filter(({ id }) => id !== prompt.id));
		setDraft((typed) => typed || String(prompt.content));
		return true;
	}

	useEffect(() => agent.subscribe({
		onNewMessage({ message }) {
			if (message.role === "user") unsent.current = message;
		},
		onRunStartedEvent() {
			unsent.current = undefined;
		},
		onRunFinishedEvent({ outcome }) {
			setProblem((old) => !old?.isWait ? old : outcome === "interrupt" ? askedFirst : undefined);
		},
		onRunErrorEvent({ event: { code, message } }) {
			if (code === "abort") return; // this page has left the run
			const isRefused = takeBack();
			setProblem({ text: message, isWait: code === "503" || (code === "409" && isRefused) });
			if (code) setBehind(true); // only a refusal, such as 409, means that this tab is behind
		},
	}).unsubscribe, [agent]);

	useQuestions({
		onAnswer: () => setProblem(undefined),
		onExpired() {
			setProblem({ text: "That question has expired." });
			setBehind(true);
		},
	});

	/** Handles a request that has failed. @param {any} failure CopilotKit's type for it is mixed with that of a div's onError. */
	function onError({ error, code }) {
		if (code === "agent_run_error_event") return;
		// AG-UI's client posts no prompt while it knows of a question, which another tab may have answered.
		if (takeBack() && agent.pendingInterrupts.length > 0) setProblem(askedFirst);
		else if (error.status < 500) setProblem({ text: error.message });
		setBehind(true);
	}

	/** @param {string} text */
	function onChange(text) {
		setDraft(text);
		setProblem(undefined);
	}

	const hasNoReply = !agent.isRunning && !unsent.current && agent.messages.at(-1)?.role === "user";
	return <>
		<header>
			<p role="alert">{problem?.text ?? (isBehind ? "Reconnecting…" : hasNoReply && "Your last message got no reply.")}</p>
			<a href=".">New chat</a>
		</header>
		<CopilotChat key={key} threadId={threadId} onError={onError} input={{ value: draft, onChange }} messageView={messageView} />
	</>;
}

// A thread belongs to the user who first posts to it, so nobody may be able to guess a new one's ID.
if (!location.hash) history.replaceState(null, "", `#${crypto.randomUUID()}`);
addEventListener("hashchange", () => location.reload());

createRoot(/** @type {HTMLElement} */ (document.getElementById("root"))).render(
	<CopilotKitProvider runtimeUrl="/copilotkit" useSingleEndpoint={false} enableInspector={false}>
		<Chat threadId={location.hash.slice(1)} />
	</CopilotKitProvider>,
);
