// What the chat looks like. Nothing here talks to the relay.
import { getToolName, isToolUIPart } from "ai";
import { useEffect, useLayoutEffect, useRef, useState } from "react";

/** @import { UseChatHelpers } from "@ai-sdk/react" */
/** @import { Refusal } from "@sluice-relay/client/ai-sdk" */
/** @import { UIMessage } from "ai" */
/** @typedef {UseChatHelpers<UIMessage>} Chat */

/** @param {{message: UIMessage, isBusy: boolean} & Pick<Chat, "sendMessage" | "regenerate">} props */
export function Message({ message: { id, role, parts }, isBusy, sendMessage, regenerate }) {
	function edit() {
		const text = prompt("Edit your message", parts.find((part) => part.type === "text")?.text);
		if (text) sendMessage({ text, files: parts.filter((part) => part.type === "file"), messageId: id });
	}
	return <article className={role}>
		{parts.map((part, index) => <Part key={index} part={part} />)}
		{role === "user"
			? <button disabled={isBusy} onClick={edit}>Edit</button>
			: <button disabled={isBusy} onClick={() => regenerate({ messageId: id })}>Regenerate</button>}
	</article>;
}

/** @type {Record<string, string>} */
const outcomes = { "approval-requested": "needs approval", "output-available": "done", "output-denied": "denied", "output-error": "failed" };

/** @param {{part: UIMessage["parts"][number]}} props */
function Part({ part }) {
	if (part.type === "text") return <p>{part.text}</p>;
	if (part.type === "file") return <p className="note">[{part.filename ?? part.mediaType}]</p>;
	if (!isToolUIPart(part)) return null;
	return <p className="note">[{getToolName(part)}: {outcomes[part.state] ?? "working"}]</p>;
}

/** The refunds that wait: the user approves a small one, and can cancel a large one. @param {{message?: UIMessage} & Pick<Chat, "error" | "addToolApprovalResponse" | "sendMessage">} props */
export function Approvals({ message, error, addToolApprovalResponse, sendMessage }) {
	/** @param {string} id @param {string} option */
	async function answer(id, option) {
		await addToolApprovalResponse({ id, approved: option === "allow" });
		await sendMessage();
	}
	const refunds = message?.parts.filter(isToolUIPart).filter((part) => ["refund", "largeRefund"].includes(getToolName(part))) ?? [];
	const questions = refunds.filter((part) => part.state === "approval-requested").map((part) => {
		const { euros } = /** @type {{euros: number}} */ (part.input);
		const { id } = part.approval;
		const words = getToolName(part) === "refund"
			? { text: `Refund ${euros} euros?` }
			: { text: `Waiting for staff to approve ${euros} euros.`, labels: { deny: "Cancel the request" } };
		return <Question key={id} {...words} answer={(option) => answer(id, option)} />;
	});
	const mayBeUnsent = error && refunds.some(({ state }) => state === "approval-responded");
	return <>{questions}{mayBeUnsent && <button onClick={() => sendMessage()}>Send the answer again</button>}</>;
}

/** @param {{text: string, labels?: Record<string, string>, answer: (option: string) => Promise<void>}} props */
export function Question({ text, labels = { allow: "Allow", deny: "Deny" }, answer }) {
	const section = useRef(/** @type {HTMLElement | null} */ (null));
	const isSettling = useSettling(section);
	return <section ref={section}>
		<strong>{text}</strong>
		{Object.entries(labels).map(([option, label]) => <Command key={option} run={() => answer(option)} isSettling={isSettling}>{label}</Command>)}
	</section>;
}

/**
 * Reports whether an element has just appeared or moved on the screen. A click on it was then meant for something else:
 * the first half of a double click answers one question, and the next one takes its place.
 * @param {import("react").RefObject<HTMLElement | null>} element
 */
function useSettling(element) {
	const top = useRef(Infinity);
	const timer = useRef(0);
	const [isSettling, setSettling] = useState(true);
	useLayoutEffect(() => {
		const before = top.current;
		const measure = () => { top.current = element.current?.getBoundingClientRect().top ?? 0; };
		measure();
		if (Math.abs(top.current - before) > 6) {
			setSettling(true);
			clearTimeout(timer.current);
			timer.current = window.setTimeout(() => setSettling(false), 700); // longer than a person needs to notice a change
		}
		addEventListener("scroll", measure); // the user's own scrolling is no surprise
		return () => removeEventListener("scroll", measure);
	});
	return isSettling;
}

/** @param {{isBusy: boolean, refusal?: Refusal, send: Chat["sendMessage"], stop: () => Promise<void>}} props */
export function Composer({ isBusy, refusal, send, stop }) {
	const input = useRef(/** @type {HTMLInputElement | null} */ (null));
	// A refused prompt comes back, in front of whatever the user has typed since.
	useEffect(() => {
		if (refusal?.text && input.current) input.current.value = `${refusal.text} ${input.current.value}`.trim();
	}, [refusal]);

	/** @param {import("react").SyntheticEvent<HTMLFormElement>} event */
	function submit(event) {
		event.preventDefault();
		if (isBusy) return;
		const form = event.currentTarget;
		send({ text: form.prompt.value, files: form.attachment.files });
		form.reset();
	}
	return <form onSubmit={submit}>
		<input ref={input} name="prompt" aria-label="Message" autoComplete="off" required />
		{isBusy ? <Command run={stop}>Stop</Command> : <button onClick={ignoreSecondClick}>Send</button>}
		<input name="attachment" aria-label="Attachment" type="file" />
	</form>;
}

/** Send takes the place of Stop, so a double click on Stop would send the draft. @param {import("react").MouseEvent} event */
function ignoreSecondClick(event) {
	if (event.detail > 1) event.preventDefault();
}

/** A button that shows why its command has failed. @param {{run: () => Promise<void>, isSettling?: boolean, children: string}} props */
function Command({ run, isSettling, children }) {
	const [problem, setProblem] = useState("");
	/** @param {import("react").MouseEvent} event */
	function click(event) {
		if (isSettling && event.detail > 0) return; // a key has no detail, and goes to the focus, which moves with its button
		setProblem("");
		run().catch((error) => setProblem(error.message));
	}
	return <>
		<button type="button" aria-disabled={isSettling} onClick={click}>{children}</button>
		{problem && <span role="alert">{problem}</span>}
	</>;
}
