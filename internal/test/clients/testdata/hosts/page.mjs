// A page for a bundler. It uses both entry points that a page may import.

import { connect } from "@sluice-relay/client";
import { SluiceTransport } from "@sluice-relay/client/ai-sdk";

console.log(new SluiceTransport({ sluice: connect({ url: location.origin }), session: "chat" }));
