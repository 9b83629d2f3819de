// An OpenID provider on loopback, with one client for each algorithm. It prints
// its name, and issues JWT access tokens by the client credentials flow.
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";

// The package prints advice for production.
console.info = console.warn = () => {};
// @ts-expect-error -- the package ships no types
const { default: Provider } = await import("oidc-provider");

/** @type {{algorithms: string[], secret: string}} */
const { algorithms, secret } = JSON.parse(process.argv[2]);
const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
const issuer = `http://127.0.0.1:${port}`;

const pairs = [
	generateKeyPairSync("rsa", { modulusLength: 2048 }),
	generateKeyPairSync("ec", { namedCurve: "P-256" }),
	generateKeyPairSync("ed25519"),
];
const provider = new Provider(issuer, {
	jwks: { keys: pairs.map((pair) => pair.privateKey.export({ format: "jwk" })) },
	clients: algorithms.map((algorithm) => ({
		client_id: `agent:${algorithm}`,
		client_secret: secret,
		token_endpoint_auth_method: "client_secret_post",
		grant_types: ["client_credentials"],
		response_types: [],
	})),
	extraTokenClaims: () => ({ org_id: "org_AbC123" }),
	features: {
		devInteractions: { enabled: false },
		clientCredentials: { enabled: true },
		resourceIndicators: {
			/** @type {(context: unknown, audience: string, client: {clientId: string}) => object} */
			getResourceServerInfo: (_context, audience, client) => ({
				audience,
				scope: "relay/observe relay/publish",
				accessTokenFormat: "jwt",
				jwt: { sign: { alg: client.clientId.split(":")[1] } },
			}),
		},
	},
});
provider.on("server_error", (/** @type {unknown[]} */ ...details) => console.error(details[1]));
server.on("request", provider.callback());
console.log(JSON.stringify({ issuer }));
