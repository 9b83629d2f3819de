// What the worker and the sweep need to know about the relay.

import { connect } from "@sluice-relay/client";

export const agent = "refunds";

/** Returns the fleet of this process's token. The relay names a session's fleet, so all workers share an ended session. */
export async function ownFleet() {
	await using sluice = connect({ agent });
	const session = `${agent}-workers`;
	sluice.session(session, { shared: true }).emit("session.ended");
	await sluice.flush();
	const { sessions } = await sluice.sessions({ filter: { session } });
	if (sessions.length !== 1) throw new Error(`the token must read exactly one fleet, but finds the session ${session} in ${sessions.length}`);
	return String(sessions[0].fleet ?? "default");
}
