"use client";
import { useChat } from "@ai-sdk/react";
import { connect } from "@sluice-relay/client";
import { SluiceTransport } from "@sluice-relay/client/ai-sdk";
import { lastAssistantMessageIsCompleteWithToolCalls } from "ai";
import { useEffect, useMemo, useState } from "react";
import { Approvals, Composer, Message, Question } from "./views.jsx";

/** @import { Event } from "@sluice-relay/client" */
/** @import { Refusal } from "@sluice-relay/client/ai-sdk" */

/** @param {string} path */
async function get(path) {
	const response = await fetch(path);
	if (!response.ok) throw new Error(`${path} has the status ${response.status}`);
	return response;
}

async function token() {
	const response = await fetch("/token");
	if (response.status === 401 || response.status === 403) return ""; // the user is signed out
	if (!response.ok) throw new Error(`/token has the status ${response.status}`);
	return response.text();
}

const timeZone = () => Intl.DateTimeFormat().resolvedOptions().timeZone;

/** @param {{id: string, url: string, session: string}} props */
export function Chat({ id, url, session }) {
	const api = `/chats/${id}`;
	const sluice = useMemo(() => connect({ url, token, keepToken: true }), [url]);
	const transport = useMemo(() => new SluiceTransport({
		sluice, session, api,
		prepareSendMessagesRequest: ({ trigger, messages }) => ({ body: { trigger, message: messages.at(-1) } }),
	}), [sluice, session, api]);
	const [questions, setQuestions] = useState(/** @type {Event[]} */ ([]));
	const [refusal, setRefusal] = useState(/** @type {Refusal | undefined} */ (undefined));
	const { messages, setMessages, sendMessage, regenerate, resumeStream, addToolOutput, addToolApprovalResponse, status, error } = useChat({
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
		{!isBusy && <Approvals message={messages.at(-1)} {...{ error, addToolApprovalResponse, sendMessage }} />}
		{questions.map((question) => <Question key={question.id} text={String(question.data?.prompt)} answer={(option) => transport.answer(question, option)} />)}
		{problem && <p role="alert">{problem.message}</p>}
		<Composer isBusy={isBusy} refusal={refusal} send={sendMessage} stop={() => transport.stop()} />
	</main>;
}
