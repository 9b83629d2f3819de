// Package adminapi defines the JSON that the admin listener exchanges with the
// operator's page and with "sluice doctor". It has no behaviour and builds on
// every platform.
//
//	GET  /api/viewer            a Viewer
//	GET  /api/series?since=MS   an Hour, with what is newer than since
//	GET  /api/tables            Tables
//	POST /api/actions/NAME      takes an ActionRequest, returns a Result
//
// Requests carry "Authorization: Bearer TOKEN", and a POST also
// "Content-Type: application/json". A failure is one line of plain text.
// Times are Unix milliseconds. Any string may have been chosen by a client.
//
// Thread rule: values are not modified once they have been handed to the server.
package adminapi
