// The types of the module that board.go takes from the client.
export { digest } from "./client.mjs";
