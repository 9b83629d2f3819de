package devicestore

// clockTables is the part of format version 2 for the clock.
const clockTables = ``
