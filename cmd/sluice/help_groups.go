package main

import (
	"slices"

	"github.com/urfave/cli/v3"

	"github.com/sluice-relay/sluice/internal/relay/config"
	"github.com/sluice-relay/sluice/internal/surface/settings"
)

// The help lists what most users need first, and the three other protocols last
// (R1345). The library's own categories would be sorted by name.
var (
	mainCommands     = []string{"up", "open", "adapter", "sessions", "tail", "init", "invite", "login", "serve", "doctor"}
	protocolCommands = []string{"sync", "device", "firehose", "aepws"}
)

// helpGroups is the key in a command's Metadata of a func() []helpGroup.
const helpGroups = "groups"

// helpGroup is a section of the help. Each row is a term, a tab and a text.
type helpGroup struct {
	Title string
	Rows  []string
}

const (
	groupTemplate = `{{.Title}}:{{range .Rows}}
   {{.}}{{end}}
`
	rootTemplate = `NAME:
   {{template "helpNameTemplate" .}}

USAGE:
   {{.FullName}} [global options] [command [command options]]

DESCRIPTION:
   {{template "descriptionTemplate" .}}
{{range call .Metadata.groups}}
` + groupTemplate + `{{end}}
GLOBAL OPTIONS:{{template "visibleFlagTemplate" .}}

VERSION:
   {{.Version}}
`
	serveTemplate = `NAME:
   {{template "helpNameTemplate" .}}

USAGE:
   {{template "usageTemplate" .}}
{{$groups := call .Metadata.groups}}
{{with index $groups 0}}` + groupTemplate + `{{end}}
DESCRIPTION:
   {{template "descriptionTemplate" .}}
{{range slice $groups 1}}
` + groupTemplate + `{{end}}`
)

// groupCommands divides the visible commands. One that no list names goes to more.
func groupCommands(root *cli.Command) (first, more, protocols []*cli.Command) {
	for _, name := range mainCommands {
		first = append(first, root.Command(name))
	}
	for _, c := range root.VisibleCommands() {
		if slices.Contains(protocolCommands, c.Name) {
			protocols = append(protocols, c)
		} else if !slices.Contains(first, c) {
			more = append(more, c)
		}
	}
	return first, more, protocols
}

func commandGroups(root *cli.Command) []helpGroup {
	group := func(title string, commands []*cli.Command) helpGroup {
		g := helpGroup{Title: title}
		for _, c := range commands {
			g.Rows = append(g.Rows, c.Name+"\t"+c.Usage)
		}
		return g
	}
	first, more, protocols := groupCommands(root)
	return []helpGroup{group("MAIN COMMANDS", first), group("MORE COMMANDS", more), group("OTHER PROTOCOLS", protocols)}
}

// settingGroups lists the settings of serve, also those that have no flag.
func settingGroups() []helpGroup {
	group := func(title string, variables []settings.Variable, flags ...cli.Flag) helpGroup {
		g := helpGroup{Title: title}
		for _, v := range variables {
			if v.Flag == "" {
				g.Rows = append(g.Rows, v.Env+"=...\t"+v.Usage+" (default: "+v.Default+")")
			} else {
				g.Rows = append(g.Rows, settingFlag(v).String())
			}
		}
		for _, f := range flags {
			g.Rows = append(g.Rows, f.String())
		}
		return g
	}
	first, more, protocols := config.Groups()
	return []helpGroup{
		group("MAIN SETTINGS", first, modeFlags()...), group("MORE SETTINGS", more, cli.HelpFlag), group("OTHER PROTOCOLS", protocols),
	}
}
