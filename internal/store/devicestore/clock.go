package devicestore

// clockTables is the part of format version 2 for the clock and schema versions.
const clockTables = `
ALTER TABLE rows ADD COLUMN schema INTEGER NOT NULL DEFAULT 1;
`
