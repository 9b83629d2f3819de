module github.com/sluice-relay/sluice/bench/rivals

go 1.27.0

require (
	github.com/gobwas/ws v1.6.1
	golang.org/x/sys v0.51.0
)

require github.com/gobwas/httphead v0.1.0 // indirect
