package aep

// ownMetadata lists, for each type, the payload members that no schema of AEP has, but
// that Sluice publishes or reads as metadata (R4930). A member that neither lists is
// content. Paths are separated by spaces. A member without paths below it keeps its
// whole value, so list an object's members and not the object.
var ownMetadata = map[string]string{
	"session.started":   "trigger permission_mode agent_type",
	"run.started":       usageMembers,
	"run.finished":      usageMembers,
	"run.failed":        usageMembers,
	"run.cancelled":     usageMembers,
	"run.step.finished": "duration_ms",
	"tool.completed":    "exit_code " + usageMembers,
	"tool.failed":       "exit_code",
	"tool.denied":       "duration_ms",
	"progress.status":   "dialog",
	"attention.requested": `for away_ms no_reason
		command.start command.end command.incomplete command.format
		diff.start diff.end diff.withheld
		fields[].choices[].preview.start fields[].choices[].preview.end fields[].choices[].preview.withheld`,
	"control.attention.respond": MemberCeiling,
	TypeUsage:                   usageMembers,
	TypeInstructionDelivered:    "queued_ms via",
	TypeInstructionDropped:      "reason",
}

// usageMembers say which model was used, and what that cost.
const usageMembers = `gen_ai.request.model gen_ai.response.model
	gen_ai.usage.input_tokens gen_ai.usage.output_tokens
	gen_ai.usage.cache_read.input_tokens gen_ai.usage.cache_creation.input_tokens
	cost.total cost.currency cost.prompt cost.completion cost.cache cost.reasoning`
