// The page of server.mjs. That of Next.js is app/page.jsx.
import { StrictMode, useSyncExternalStore } from "react";
import { createRoot } from "react-dom/client";
import { Chat } from "./chat.jsx";

const { url, prefix } = await (await fetch("/me")).json();

/** @param {() => void} notify */
function onNavigation(notify) {
	addEventListener("hashchange", notify);
	return () => removeEventListener("hashchange", notify);
}

function App() {
	const id = useSyncExternalStore(onNavigation, () => /^#([\w-]{1,64})$/.exec(location.hash)?.[1] ?? "first");
	return <>
		<nav>{["first", "second", "third"].map((name) => <a key={name} href={`#${name}`} aria-current={name === id}>{name}</a>)}</nav>
		<Chat key={id} id={id} url={url} session={prefix + id} />
	</>;
}

createRoot(/** @type {HTMLElement} */ (document.getElementById("root"))).render(<StrictMode><App /></StrictMode>);
