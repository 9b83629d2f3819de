package devicestore

// installTables is the part of format version 2 for the installation's identity.
const installTables = ``
