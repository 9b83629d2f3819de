package mutations

// looseUnmarshal ignores the case of names and takes repeated ones. It is declared in switchSource.
const looseUnmarshal = "looseUnmarshal"

// approvalTrials remove the checks that bind an answer to the text that was asked and shown.
// Several guard against one forgery, so most need a narrower test than the property of
// package approval. Those of the board need Node.
var approvalTrials = []trial{
	{"codec/aep", "^Test(Asked|Wording)", map[string][]mutation{
		"codec/aep/capture.go": {{"ceiling at the question's level", "isSet && «limit < l»\n", "limit <= l"}},
		"codec/approval/approval.go": {
			{"every digest", "«!slices.Contains(p.Digests, d)»", "false"},
			{"no digests", "«len(digests) > 0»", "true"},
			{"stated ceiling", "«limit < slices.Index(Levels[:], p.Level)»", "false"},
			{"unknown ceiling", "«limit < 0»", "false"},
		},
		"codec/aep/asked.go": {
			{"known ceiling", "«ceiling.Hides(q.level)»", "false"},
			{"level of the question", "q.level = «e.ContentLevel()»", "q.level"},
			{"Allow with a text", "«a.Option == optionAllow» ||", "false"},
			{"wider grant with a text", `|| «q.Kind == "permission"»`, "false"},
		},
		"codec/aep/wording.go": {
			{"attributes of a wording", "«memberOf(event, name)»", "nil"},
			{"data of a wording", `«memberOf(event, "data")»`, "nil"},
		},
	}},
	{"codec/aep", "^TestAskedForm", map[string][]mutation{
		"codec/aep/asked.go": {
			{"check of a form", "if «q.Form != nil» {", "false"},
			{"Deny with values", "&& «len(a.Values) > 0»:", "false"},
			{"option of a form", "«a.Option != optionAllow»", "false"},
			{"values with a text", `case «a.Text != ""»:`, "false"},
		},
		"codec/form/form.go": {
			{"value for each field", "«!f.fits(values[f.ID])»", "values[f.ID] != nil && !f.fits(values[f.ID])"},
			{"value without a field", "«len(values) > len(fields)»", "false"},
			{"min of a field", "«low <= v»", "true"},
			{"max of a field", "«v <= high»", "true"},
			{"exact number", "«math.Min(high, *f.Max)»", "*f.Max"},
			{"type of a number", `return «f.Type == "number"»`, "true"},
			{"type of a string", `return «f.Type == "string"»`, "true"},
			{"type of a boolean", `return «f.Type == "boolean"»`, "true"},
			{"length of a string", "«len(v) <= MaxStringBytes»", "true"},
			{"blank string", `«strings.TrimFunc(v, isBlank) != ""»`, "true"},
			{"unknown constraint", "RejectUnknownMembers(«true»)", "false"},
			{"default that does not fit", "«!f.fits(initial)»", "false"},
		},
	}},
	{"internal/aep/keeper", "^TestAForm", map[string][]mutation{
		"internal/aep/keeper/request.go": {{"fields of a kept form", `«data.Kind != "form"»`, "true"}},
		"internal/aep/keeper/events.go":  {{"level of values", "«a.Values != nil»", "false"}},
		"internal/aep/keeper/shown.go":   {{"values under a ceiling", "«!hides(g.Capture, answered.Capture)»", "true"}},
		"internal/aep/keeper/record.go": {
			{"values after a deletion", "r.Answer.Values = «nil»", "r.Answer.Values"},
			{"room for values", `«f.Type == "string"»`, "false"},
		},
	}},
	{"internal/adapter/hooks", "^Test(OnlyARefusal|AnswerIsRead|InquiryTakes|AnAllowWith)", map[string][]mutation{
		"codec/aep/asked.go": {
			{"exact names of an answer", "«exactjson.UnmarshalUnique»(", looseUnmarshal},
			{"refusal with any digest", "if «q.refuses(a.Option)» &&", "false"},
			{"only a refusal with any digest", "«option == q.Refusal»", "true"},
			{"refusal with values", "«len(a.Values) == 0»", "true"},
		},
		"codec/approval/approval.go": {{"sender who was not asked", "«!slices.Contains(from, grant)»", "false"}},
		"internal/adapter/hooks/claude_forms.go": {
			{"confirmation with a text", `«a.Option == "accept"» &&`, "false"},
		},
		"internal/adapter/hooks/inquiry.go": {
			{"people of a question", "From: «q.For»", "nil"},
		},
	}},
	{"internal/aep/keeper", "^Test(AKeyBelongs|TheFirst|AnAllow|OnlyThe|AnAnswer|AQuestionExp|ARestore|ARound|AWith|ADeletion|AnUnread)", map[string][]mutation{
		"internal/aep/keeper/ask.go": {
			{"right to the asking session", `; «reason != ""» {`, "false"},
			{"asker of a key", "«r.Asker != g.Asker()»", "false"},
			{"filter of a later call", "|| «!r.isWithin(g.Filter)»", "false"},
			{"no owner with from", "if «r.From != nil» ||", "false"},
			{"owner of the asking session", "«f.OwnerOf(r.Session)»", `""`},
			{"owner of a new session", "«g.OwnerOfNew()»", `""`},
			{"wording of a call", "«r.Digest != c.asked.Digest»", "false"},
			{"rounded number of a call", `(«digest.RoundedNumber(c.asked.Data) == ""» &&`, "true"},
			{"rounded number of a record", `digest.RoundedNumber(«r.Data»)`, "nil"},
			{"approver of a call", "«!slices.Contains(c.asked.From, r.Answer.By)»", "false"},
			{"approver of a take", "(«r.State == Taken» ||", "false"},
			{"call that relies on the first list", "return «r.Widened»", "false"},
			{"taker of an answer", "«r.Taker == c.taker»", "true"},
			{"repeatable take", "(«r.Repeatable» &&", "true"},
			{"repeatable call", "&& «c.repeatable»)", "true"},
			{"blanked answer", "isTaker && «r.Deleted»", "false"},
			{"withdrawal of an ended question", "|| «!r.isLive()»", "false"},
		},
		"internal/aep/keeper/change.go": {
			{"read after a guess", "case «isGuess»:", "false"},
			{"boot of a record", "«r.Boot != k.store.Boot()»", "false"},
			{"expiry of a record", "«!now.Before(r.Expires)»", "false"},
			{"marker of an older node", "«k.hasMarker(r)»", "false"},
		},
		"internal/aep/keeper/rounds.go": {
			{"take of another question", "|| «c.differsFrom(r)»", "false"},
			{"round after a Deny", "«!r.isLive()» ||", "!r.isLive() && (r.State != Denied || !c.mayName(r) || slices.Contains(c.asked.From, r.Answer.By))"},
			{"approver who is not listed", "«!slices.Contains(from, r.Answer.By)»", "false"},
			{"revoked approver", "«k.hub.Auth.IsRevoked(*r.Answer.Approver)»", "false"},
			{"late access file", "«now.Sub(r.Answer.At) < unknownGrace»", "false"},
			{"missing access file", "«!k.hub.Auth.HasFile()»", "false"},
			{"owner of a question", `«r.Owner == ""»`, "true"},
			{"list that returns", "«past.List == list»", "false"},
			{"events of an earlier round", "if «r.owesEvents()»", "false"},
		},
		"internal/aep/keeper/command.go": {
			{"Allow for an earlier round", "«checked.Option != optionDeny») {", "false"},
			{"sender for the owner", "«!g.MayAnswer(r.Owner)»", "false"},
			{"filter of a sender", "&& «r.isWithin(g.Filter)»", "true"},
			{"sender of a repeat", "hashOf(«g.Holder()»,", `""`},
			{"Stop of an ended question", "if «!r.isLive()» {", "false"},
			{"second answer", "«r.State != Open»", "false"},
			{"subject of an answer", "«subject != r.questionID()»", `subject == ""`},
			{"real ceiling", "g.Name, «g.Capture»", "0"},
			{"digest under a ceiling", "«hides(g.Capture, r.Capture)»", "false"},
			{"final Deny", "«a.Option == optionDeny»", "false"},
		},
		"internal/aep/keeper/record.go":  {{"version of a record", "«r.Version != formatVersion»", "false"}},
		"internal/aep/keeper/request.go": {{"people of a kept question", "From: «r.From»", "nil"}, {"binding of a call", `«q.Binding != ""»`, "false"}},
		"internal/aep/hub/rights.go": {
			{"event in a question's session", "«aep.IsKeptSession(ev.Session())»", "false"},
			{"claim on a question's session", "«aep.IsKeptSession(session)»", "false"},
		},
	}},
	{"internal/adapter", "^TestCommandCannotTake", map[string][]mutation{
		"internal/adapter/acks.go": {{"exact names of a retry", "«exactjson.Unmarshal»(", looseUnmarshal}},
	}},
	{"internal/aep/aepclient/publish", "^TestCommandCannotPass", map[string][]mutation{
		"internal/aep/aepclient/publish/socket.go": {{"exact names of a frame", "«exactjson.Unmarshal»(", looseUnmarshal}},
	}},
	{"internal/aep/aepclient/demo/fleet", "^TestOnlyAClearAnswer", map[string][]mutation{
		"internal/aep/aepclient/demo/fleet/attention.go": {
			{"refusal in the demo", `«slices.Contains(q.options, "deny")»`, "false"},
		},
	}},
	{"internal/aep/summary", "^Test(TheFirstText|ALargeQuestionIsCompared|AnotherWayOf|ANewName)", map[string][]mutation{
		"internal/aep/summary/activity.go": {
			{"first text of a question", "; «!isRepeat» &&", "true"},
		},
		"internal/aep/summary/repeats.go": {
			{"mark of a conflict", "«!first.asksAs(ev)»", "false"},
			{"wording of a large question", "«wording == aep.WordingOfRepeat(ev.Text(), first.Text())»", "true"},
			{"position of another way", "«PositionOf(m.event).Less(PositionOf(ev))»", "true"},
			{"mark of a new name", "«st.names() == before»", "st.names() == before || true"},
		},
	}},
	{"internal/aep/aepclient/sessions", "^Test(OnlyAPlainDenial|ARelayThatStates)", map[string][]mutation{
		"internal/aep/aepclient/sessions/answer.go": {
			{"option of a denial", "«option != optionDeny» &&", "false"},
			{"members of a denial", `«name != "option"» &&`, "false"},
			{"members beside a denial", "«len(members) != 1»", "false"},
			{"names from an older relay", `|| «s.Ceiling == ""»`, "false"},
		},
	}},
	{"internal/aep/aepcmd", "^Test(AConflict|AForgedEnding|RenamingASession|AnAnswerStates|ADenialOfAForged|AnAnswerWithoutAText)", map[string][]mutation{
		"internal/aep/aepclient/sessions/answer.go": {
			{"only a denial in a conflict", "if «q.Conflict» ||", "false"},
			{"only a denial without a text", `|| «q.Digest == ""» {`, "false"},
			{"ceiling that control states", `«q.Ceiling != ""» &&`, "false"},
			{"new names above a question", "«s.isRenamed(q)» ||", "false"},
		},
		"internal/aep/aepclient/sessions/reading.go": {
			{"conflict that a row reports", "«slices.Contains(s.Conflicts, q.ID)»", "false"},
			{"conflict that control finds", "«q.wording != aep.WordingOfRepeat(text, q.first)»", "false"},
		},
		"internal/aep/aepclient/sessions/table.go": {
			{"warning of a conflict", "«s.inConflict(q)»", "false"},
		},
		"internal/aep/aepcmd/control_digest.go": {
			{"texts in the buffer", "if «err == nil» {\n\t\terr = reading.FetchBuffered", "false"},
			{"second denial", "|| «!r.Differs» {", "true"},
		},
	}},
	{"internal/aep/board", "^TestBoardDecides", map[string][]mutation{
		"internal/aep/board/assets/consent.mjs": {
			{"new names on a card", "«row.renamed?.includes(event.id)»", "false"},
			{"only Deny on a card", "«answer.option !== denialOf(shown).id»", "false"},
			{"conflict that the agent reports", "«attempts.some(({ differs }) => differs)»", "false"},
			{"card without a text", "if («!shown.data»)", "false"},
			{"ceiling that the board states", "«question.ceiling»", "undefined"},
		},
	}},
	{"internal/adapter/e2e/approval", "^Test(Board|AllowApproves)", map[string][]mutation{
		"internal/aep/board/assets/questions.mjs": {
			{"conflict of a new card", ", «row.conflicts?.includes(event.id)»]", "false"},
			{"conflict of a shown card", "«row?.conflicts?.includes(question.event.id)»", "false"},
			{"conflict among cards", "«differ(earlier.event, question.event)»", "false"},
		},
		"internal/aep/board/assets/rows.mjs": {
			{"ceiling of a snapshot", "= «snapshot.ceiling»", "undefined"},
		},
	}},
	{"cmd/sluice", "^TestAsk(ForNamedPeople|RefusesInput|Withdraws|FailsAtOnce)", map[string][]mutation{
		"internal/adapter/ask/ask.go": {
			{"exclusive session", "[aep.AttrExclusive] = «true»", "false"},
			{"no owner only with named people", "«len(q.For) > 0»", "true"},
		},
		"internal/adapter/hooks/inquiry.go": {
			{"label in the question", `«q.Label != ""» { //`, "false"},
		},
		"internal/adapter/adaptercmd/ask.go": {
			{"wide text within the input", "«wideText.Match(text)»", "false"},
			{"pattern among the people", `«strings.Contains(name, "*")»`, "false"},
			{"empty name among the people", `«name == ""»`, "false"},
		},
		"internal/client/cmdline/abandoned.go": {
			{"ignored hangup", "«signal.Ignored(syscall.SIGHUP)»", "false"},
			{"reader of an orphan", "«platform.ReaderGone(out)»", "true"},
			{"parent of an unread command", "«platform.ParentEnded()»", "true"},
		},
	}},
}
