// An OpenID provider on loopback, with one client for each algorithm. It prints
// its name, and issues JWT access tokens by the client credentials flow.
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";

// The package prints advice for production, and for Node 20.
console.info = console.warn = () => {};
const { default: Provider } = await import("oidc-provider");

const { algorithms, secret } = JSON.parse(process.argv[2]);
const server = createServer().listen(0, "127.0.0.1");
await once(server, "listening");
const issuer = `http://127.0.0.1:${server.address().port}`;

const key = (type, options) => generateKeyPairSync(type, options).privateKey.export({ format: "jwk" });
const provider = new Provider(issuer, {
	jwks: { keys: [key("rsa", { modulusLength: 2048 }), key("ec", { namedCurve: "P-256" }), key("ed25519")] },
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
			getResourceServerInfo: (_context, audience, client) => ({
				audience,
				scope: "relay/observe relay/publish",
				accessTokenFormat: "jwt",
				jwt: { sign: { alg: client.clientId.split(":")[1] } },
			}),
		},
	},
});
provider.on("server_error", (_context, error) => console.error(error));
server.on("request", provider.callback());
console.log(JSON.stringify({ issuer }));
