import { headers } from "next/headers";
import Link from "next/link";
import { Chat } from "../chat.jsx";
import { userOf } from "../stand-ins.mjs";
import { sessionOf, url } from "./relay.js";

/** @param {{searchParams: Promise<{chat?: string | string[]}>}} props */
export default async function Page({ searchParams }) {
	const user = userOf(await headers());
	const id = String((await searchParams).chat ?? "first");
	const session = sessionOf(user, id);
	return <>
		<nav>{["first", "second", "third"].map((name) => <Link key={name} href={`/?chat=${name}`} aria-current={name === id}>{name}</Link>)}</nav>
		<Chat key={session} {...{ id, url, session }} />
	</>;
}
