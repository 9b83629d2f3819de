// The client that the relay serves, as a worker.
import { relay } from "./setup.mjs";

export async function connectClient(options = {}) {
	const source = await (await fetch(`${relay}/client.mjs`)).text();
	const client = await import(`data:text/javascript,${encodeURIComponent(source)}`);
	return client.connect({ url: relay, token: "secret-blue", agent: "refunds", ...options });
}
