package devicestore

// damagedTables is the part of format version 2 for damaged events.
const damagedTables = ``
