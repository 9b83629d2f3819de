import { CopilotChat, CopilotChatAssistantMessage, CopilotKitProvider, useAgent, useInterrupt } from "@copilotkit/react-core/v2";
import { useEffect, useState } from "react";
import { createRoot } from "react-dom/client";

// With rehype-harden 1.1.12, CopilotKit's Markdown stays at a paragraph's first word unless each text gets a new key.
const { MarkdownRenderer } = CopilotChatAssistantMessage;
/** @param {import("react").ComponentProps<typeof MarkdownRenderer>} props */
const Markdown = (props) => <MarkdownRenderer key={props.content} mode="static" {...props} />;
const messageView = { assistantMessage: { markdownRenderer: Markdown } };

/** @param {{text?: string, resolve: (payload: {approved: boolean}) => unknown}} props */
function Question({ text, resolve }) {
	// The second half of a double click must not answer a question that has just appeared.
	const [isSettling, setSettling] = useState(true);
	useEffect(() => {
		const timer = setTimeout(() => setSettling(false), 700);
		return () => clearTimeout(timer);
	}, []);

	const [choice, setChoice] = useState("");
	/** @param {string} label */
	function choose(label) {
		setChoice(label);
		resolve({ approved: label === "Allow" });
	}
	return <p className="question">
		{text}
		{["Allow", "Deny"].map((label) => <button key={label} disabled={isSettling || choice !== ""} aria-pressed={choice === label} onClick={() => choose(label)}>{label}</button>)}
	</p>;
}

/** @param {{threadId: string}} props */
function Chat({ threadId }) {
	// The run goes on once each interrupt has an answer. CopilotKit forgets the answers when a run starts or is replayed.
	const { agent } = useAgent();
	const [runs, setRuns] = useState(0);
	useEffect(() => agent.subscribe({ onRunStartedEvent: () => setRuns((old) => old + 1) }).unsubscribe, [agent]);
	useInterrupt({
		render: ({ interrupts, resolve }) => <>
			{interrupts.map(({ id, message }) => <Question key={`${runs} ${id}`} text={message} resolve={(payload) => resolve(payload, id)} />)}
		</>,
	});

	// CopilotChat connects when it is mounted, so a new key reconnects it. The input box's text must outlive that.
	const [key, setKey] = useState(0);
	const [isBehind, setBehind] = useState(false);
	const [draft, setDraft] = useState("");
	const [problem, setProblem] = useState("");
	useEffect(() => {
		if (!isBehind) return undefined;
		const timer = setTimeout(() => {
			setBehind(false);
			setKey((old) => old + 1);
		}, 2000);
		return () => clearTimeout(timer);
	}, [isBehind]);

	/** @param {any} failure CopilotKit's type for it is mixed with that of a div's onError. */
	function onError({ error, code, context }) {
		const isFromRun = code === "agent_run_error_event";
		if (isFromRun || error.status < 500) setProblem(error.message);
		if (isFromRun && !context.runtimeErrorCode) return; // only a refusal, such as 409, means that this tab is behind
		setBehind(true);

		// Reconnecting removes a prompt that the server has not saved.
		const last = agent.messages.at(-1);
		const prompt = last?.role === "user" && typeof last.content === "string" ? last.content : "";
		if (isFromRun || code === "agent_run_failed") setDraft((typed) => typed || prompt);
	}

	/** @param {string} text */
	function onChange(text) {
		setDraft(text);
		setProblem("");
	}

	return <>
		<p role="alert">{problem || (isBehind && "Reconnecting…")}</p>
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
