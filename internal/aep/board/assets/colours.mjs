// Drops a terminal's codes of colours from what a tool has printed (R3703).

// tput starts its reset with ESC ( B, and grep and gcc end each code with ESC [ K.
// eslint-disable-next-line no-control-regex
const colourCode = /(?:\x1b\(B)?\x1b\[[\d;:]*m(?:\x1b\[K)?/g;

/** Never use it on a command, in which every character counts. @param {string} output */
export const withoutColours = (output) => output.replace(colourCode, "");
