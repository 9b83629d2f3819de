import WebSocket from "ws";
import { run } from "./client.mjs";

run(WebSocket, JSON.parse(process.argv[2]), (line) => process.stdout.write(JSON.stringify(line) + "\n"));
