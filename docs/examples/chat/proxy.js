// Next.js calls this before every page and route.
export { guard as proxy } from "./stand-ins.mjs";
