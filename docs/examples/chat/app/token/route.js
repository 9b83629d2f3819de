import { userOf } from "../../stand-ins.mjs";
import { sign } from "../relay.js";

/** @param {Request} request */
export async function GET(request) {
	const user = userOf(request.headers);
	if (!user) return new Response("Sign in.", { status: 401 });
	return new Response(await sign({ sub: user, scope: "sluice:observe sluice:control", filter: { chatuser: user } }));
}
