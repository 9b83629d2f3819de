import { ownerOf, resume } from "../relay.js";

// `sluice forward` posts here. It needs no login, because `resume` asks the relay for the answer.
/** @param {Request} request */
export async function POST(request) {
	const event = await request.json().catch(() => null);
	const user = ownerOf(event?.sluiceasker);
	return user ? resume(user, event.sluiceasker) : new Response("The event names no chat.", { status: 400 });
}
