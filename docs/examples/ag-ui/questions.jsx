// Shows the agent's calls and questions in CopilotKit's chat.
import { useAgent, useDefaultRenderTool, useInterrupt } from "@copilotkit/react-core/v2";
import { useEffect, useState } from "react";
import { needsStaff, questionOf } from "./approvals.mjs";

/** @param {{name: string, parameters: any, result?: string}} props */
function Call({ name, parameters, result }) {
	const { agent } = useAgent();
	const isWithStaff = result === undefined && agent.isRunning && name === "refund" && needsStaff(parameters?.euros ?? 0);
	return <div className="call">
		<code>{name} {JSON.stringify(parameters)}</code>
		<p>{isWithStaff ? "Staff must approve this refund." : result}</p>
	</div>;
}

/** @param {{text: string, wasAnswered: boolean, resolve: (payload: {approved: boolean}) => unknown}} props */
function Question({ text, wasAnswered, resolve }) {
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
	return <div className="question">
		<p>{text}</p>
		{["Allow", "Deny"].map((label) => <button key={label} disabled={isSettling || choice !== ""} aria-pressed={choice === label} onClick={() => choose(label)}>{label}</button>)}
		{wasAnswered && choice === "" && <p role="alert">Your answer was lost. Answer again.</p>}
	</div>;
}

/** Shows each call, and the user's questions. The run goes on once each has an answer. @param {{onAnswer: () => void, onExpired: () => void}} handlers */
export function useQuestions({ onAnswer, onExpired }) {
	const { agent } = useAgent();
	useDefaultRenderTool({ render: (props) => <Call {...props} /> });

	// A page never gets an interrupt's ID twice, so one that comes back has lost its answer.
	const [answered] = useState(new Set());
	// CopilotKit forgets the answers when a run starts or is replayed.
	const [runs, setRuns] = useState(0);
	useEffect(() => agent.subscribe({
		// CopilotKit also adds an answer as its call's result, which would hide the real one.
		onRunInitialized({ input, messages }) {
			const calls = agent.pendingInterrupts.map(({ toolCallId }) => toolCallId);
			const end = messages.findLastIndex((message) => message.role !== "tool" || !calls.includes(message.toolCallId));
			if (input.resume) agent.setMessages(agent.messages.slice(0, end + 1));
		},
		onRunStartedEvent: () => setRuns((old) => old + 1),
	}).unsubscribe, [agent]);

	useInterrupt({
		render: ({ interrupts, resolve }) => <>
			{interrupts.map((interrupt) => {
				const { id } = interrupt;
				/** @param {object} payload */
				function answer(payload) {
					if (interrupts.some(({ expiresAt = "" }) => Date.parse(expiresAt) <= Date.now())) return onExpired();
					answered.add(id);
					onAnswer();
					return resolve(payload, id);
				}
				return <Question key={`${runs} ${id}`} text={questionOf(interrupt, agent.messages)} wasAnswered={answered.has(id)} resolve={answer} />;
			})}
		</>,
	});
}
