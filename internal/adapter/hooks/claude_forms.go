package hooks

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-relay/sluice/codec/approval"
	"github.com/sluice-relay/sluice/internal/lib/units"
)

// askUserQuestion publishes all questions of the call as one form. IDs are
// positions, so that an answer reveals no content.
func askUserQuestion(c *call) {
	c.ensureRun()
	input := c.child("tool_input")
	questions := member[[]payload](input, "questions")
	if len(questions) == 0 {
		c.ask(&question{topic: c.toolTopic()}, c.toolName(), object{"kind": "input"})
		return
	}
	fields := make(form, len(questions))
	for i, q := range questions {
		fields[i] = questionField(strconv.Itoa(i+1), q)
	}
	placeholder := c.mapper.tool.Name + " asks " + units.Count(len(questions), "question")
	prompt := placeholder
	if len(questions) == 1 {
		prompt = questions[0].text("question")
	}
	d := c.askForm(c.toolTopic(), c.toolName(), prompt, fields, func(values object) []byte {
		answers := object{}
		for i, f := range fields {
			answers[questions[i].text("question")] = f.describe(values[f.ID])
		}
		input["answers"] = encode(answers)
		return permissionReply(object{"behavior": "allow", "updatedInput": input})
	}, func(guidance string) []byte { return denialReply(cmp.Or(guidance, "The user declined to answer.")) })
	d.Placeholder = placeholder
}

func questionField(id string, q payload) field {
	f := field{ID: id, Type: "string", Label: described(q.text("question"), q.text("placeholder")), Required: true}
	if header := q.text("header"); header != "" {
		f.Label = header + ": " + f.Label
	}
	for i, option := range member[[]payload](q, "options") {
		f.Choices = append(f.Choices, newChoice(strconv.Itoa(i+1), option.text("label"), option.text("description")))
		f.Choices[i].preview = option.text("preview")
	}
	if q.text("type") == "yesno" { // Gemini CLI's
		f.Type, f.Choices = "boolean", nil
	}
	if f.Choices != nil {
		f.Type = "select"
		f.Other = true
		f.Multi = member[bool](q, "multiSelect") || member[bool](q, "multiple") // the latter is OpenCode's
	}
	return f
}

// elicitation publishes an MCP server's request for input. A browser login, or
// a schema that no form can express, is left to the tool's own dialog.
func elicitation(c *call) {
	server := c.name("mcp_server_name")
	prompt := c.text("message")
	topic := c.elicitationTopic()
	schema := c.child("requested_schema")
	if len(schema) == 0 {
		schema = c.child("requestedSchema") // MCP's own spelling
	}
	fields, supported := schemaForm(schema)
	switch {
	case c.text("mode") == "url":
		c.ask(&question{topic: topic}, server, object{
			"kind": "auth", "prompt": prompt, "context": object{"url": c.text("url")},
		})
	case !supported:
		c.ask(&question{topic: topic}, server, object{"kind": "input", "prompt": prompt})
	case len(fields) == 0:
		d := c.ask(&question{topic: topic, decide: decideConfirmation}, server, object{
			"kind": "input", "prompt": prompt, "options": []choice{{ID: "accept", Label: "Accept"}, declineOption},
		})
		c.takeNoReason(d)
	default:
		accept := func(values object) []byte { return elicitationReply("accept", values) }
		decline := func(string) []byte { return elicitationReply("decline", object{}) } // MCP has no place for guidance
		d := c.askForm(topic, server, prompt, fields, accept, decline)
		d.Placeholder = c.mapper.tool.Name + " requests input (" + units.Count(len(fields), "field") + ")"
		c.takeNoReason(d)
	}
}

func (c *call) elicitationTopic() string {
	return "elicitation " + c.name("mcp_server_name") + " " + c.name("elicitation_id")
}

// decideConfirmation answers an elicitation that has no fields.
func decideConfirmation(a answer) (object, []byte, error) {
	if a.Option == "accept" && a.Text != "" {
		return nil, nil, approval.ErrAllowWithText
	}
	return object{"option": a.Option}, elicitationReply(a.Option, object{}), nil
}

func elicitationReply(action string, content object) []byte {
	return encode(object{"hookSpecificOutput": object{"hookEventName": "Elicitation", "action": action, "content": content}})
}

// elicitationResult closes a question that the user answered in the tool. The
// values may be credentials, so only the action is published.
func elicitationResult(c *call) {
	topic := c.elicitationTopic()
	withoutID := strings.TrimSuffix(topic, c.name("elicitation_id"))
	i := slices.IndexFunc(c.session.Questions, func(q *question) bool { return q.topic == topic || q.topic == withoutID })
	if i < 0 {
		return
	}
	q, action := c.session.Questions[i], c.text("action")
	if action != "accept" && action != "decline" {
		c.resolve(q, "dismissed", q.ID, nil)
		return
	}
	d := c.emitAbout(q, "attention.answered", q.ID, object{"answer": object{"option": action}, "via": "oob"})
	c.resolve(q, "answered", d.ID, nil)
}

// schemaForm converts MCP's flat subset of JSON Schema, and reports whether
// every property has a matching type of field.
func schemaForm(schema payload) (fields form, supported bool) {
	properties, required := schema.child("properties"), member[[]string](schema, "required")
	for _, key := range schema.keys("properties") {
		f, ok := schemaField(properties.child(key))
		if !ok {
			return nil, false
		}
		f.ID = key
		f.Label = described(cmp.Or(f.Label, key), f.suggestion(member[any](properties.child(key), "default")))
		f.Required = slices.Contains(required, key)
		fields = append(fields, f)
	}
	return fields, len(schema) > 0
}

// suggestion names the value that the tool's dialog starts with, or returns "". It leaves
// out free text, which may be a credential that no pattern finds.
func (f field) suggestion(value any) string {
	if value == nil || f.Type == "string" || f.check(value) != nil {
		return ""
	}
	text := f.describe(value)
	switch v := value.(type) {
	case bool:
		text = map[bool]string{true: "Yes", false: "No"}[v]
	case float64:
		text = strconv.FormatFloat(v, 'f', -1, 64)
	}
	return "Suggested: " + cmp.Or(text, "none")
}

func schemaField(p payload) (f field, supported bool) {
	limit := func(key string) *float64 { return member[*float64](p, key) }
	f = field{Type: p.text("type"), Label: described(p.text("title"), p.text("description")), Choices: schemaChoices(p)}
	switch {
	case f.Choices != nil:
		f.Type = "select"
	case p["enum"] != nil || p["oneOf"] != nil || p["anyOf"] != nil: // not strings
		return f, false
	case f.Type == "array":
		f.Type = "select"
		f.Multi = true
		f.Choices = schemaChoices(p.child("items"))
		f.minLength, f.maxLength = limit("minItems"), limit("maxItems")
		return f, f.Choices != nil
	case f.Type == "number" || f.Type == "integer":
		f.Type, f.integer = "number", f.Type == "integer"
		f.Min, f.Max = limit("minimum"), limit("maximum")
		f.private = true
	case f.Type == "string":
		f.minLength, f.maxLength = limit("minLength"), limit("maxLength")
		f.private = true
	case f.Type != "boolean":
		return f, false
	}
	return f, true
}

func schemaChoices(p payload) (choices []choice) {
	names := member[[]string](p, "enumNames")
	for i, value := range member[[]string](p, "enum") {
		choices = append(choices, newChoice(value, value, ""))
		if i < len(names) {
			choices[i] = newChoice(value, names[i], "")
		}
	}
	for _, option := range slices.Concat(member[[]payload](p, "oneOf"), member[[]payload](p, "anyOf")) {
		if value := option.text("const"); value != "" {
			choices = append(choices, newChoice(value, cmp.Or(option.text("title"), value), option.text("description")))
		}
	}
	return choices
}
