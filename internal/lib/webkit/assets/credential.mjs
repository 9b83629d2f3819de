// Turns what a person has pasted, a token or an invitation, into a token.

const invitationPrefix = "sluice_invitation_";
const maxInvitationLength = 1000;

/** The address of this page's server, with a proxy's prefix. */
export const ownAddress = () => plainAddress(new URL(".", location.href));

/** @param {URL} url */
const plainAddress = (url) => url.origin + url.pathname.replace(/\/+$/, "");

/**
 * Reads the JSON object at the start of a text in base64url (R1320).
 * @param {string} encoded
 * @returns {{address: string, token: string} | undefined}
 */
function decodeInvitation(encoded) {
	// Only the object's end tells where the following words begin.
	for (let end = 1; end <= Math.min(encoded.length, maxInvitationLength); end++) {
		try {
			const bytes = atob(encoded.slice(0, end).replaceAll("-", "+").replaceAll("_", "/"));
			if (!bytes.endsWith("}")) continue;
			const { url, token } = JSON.parse(new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0))));
			if (typeof token === "string" && /^[!-~]+$/.test(token) && /^https?:/i.test(url)) return { address: plainAddress(new URL(url)), token };
		} catch {
			// It does not end here.
		}
	}
	return undefined;
}

/**
 * Returns the token in a text, or else a problem that never quotes a secret. An
 * invitation gives its person's token, and only to its own address (R1539).
 * @param {string} text
 * @returns {{token: string, problem?: undefined} | {token?: undefined, problem: string}}
 */
export function readCredential(text) {
	const [, ...candidates] = text.replace(/[^\w-]/g, "").split(invitationPrefix, 20);
	if (candidates.length === 0) {
		const token = text.trim();
		return /^[ -~]+$/.test(token) ? { token } : { problem: "A token has only printable ASCII characters." };
	}
	const invitation = candidates.map(decodeInvitation).find(Boolean);
	if (!invitation) return { problem: "The invitation is incomplete or damaged. Copy all of it." };
	if (invitation.address !== ownAddress()) return { problem: `This invitation is for ${invitation.address}. Open that address, and paste it there.` };
	if (!isSecureContext) return { problem: "This address would send the invitation's token unencrypted. Ask for an invitation to an https address." };
	return { token: invitation.token };
}
