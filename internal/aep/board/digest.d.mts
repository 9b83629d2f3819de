// The types of the module that digest.go cuts out of the client.
export { digest } from "./client.mjs";
