package firehoseserver

// RouteNames returns the paths under which responses are counted.
func RouteNames() []string {
	return []string{subscribePath, healthPath, statusPath, publishPath, syncedPath, resetPath, listeningPath, hostPath, accountPath}
}
