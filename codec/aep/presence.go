package aep

import "strings"

// checkPresence checks for required and forbidden attributes (R101, R102, R104
// to R107).
func (d *draft) checkPresence() *EnvelopeError {
	if !d.has(coreAEP) {
		return refuse("R101", d.missing(d.has(coreType)))
	}
	for _, c := range [...]core{coreID, coreType, coreTime, coreSource, coreAgent} {
		if !d.has(c) {
			return refuse("R102", d.missing(d.has(coreType)))
		}
	}
	switch d.event.class {
	case ClassLiveness:
		for _, c := range [...]core{coreSession, coreRun, coreStep, coreSeq} {
			if d.has(c) {
				return refuse("R104", "an agent event must not have "+coreNames[c])
			}
		}
		return nil
	case ClassCommand:
		return d.checkForeign("R105", "a command")
	case ClassForeign:
		return d.checkForeign("R106", "attention.routed")
	}
	for _, c := range [...]core{coreSession, coreSeq} {
		if !d.has(c) {
			return refuse("R107", d.missing(true))
		}
	}
	return nil
}

// checkForeign checks an event about a session that its emitter does not own.
func (d *draft) checkForeign(rule, what string) *EnvelopeError {
	if !d.has(coreSession) {
		return refuse(rule, what+" needs a session")
	}
	if d.has(coreSeq) {
		return refuse(rule, what+" must not have seq")
	}
	return nil
}

func (d *draft) has(c core) bool { return d.seen&(1<<c) != 0 }

// missing names every required member that the event lacks, or returns "" (R1340).
// typed reports whether the event's class is known.
func (d *draft) missing(typed bool) string {
	required := []core{coreAEP, coreID, coreType, coreTime, coreSource, coreAgent}
	switch {
	case !typed, d.event.class == ClassLiveness:
	case d.event.class == ClassOrdinary:
		required = append(required, coreSession, coreSeq)
	default:
		required = append(required, coreSession)
	}
	names := d.absent(required...)
	if len(names) == 0 {
		return ""
	}
	text := names[0] + " is missing"
	if last := len(names) - 1; last > 0 {
		text = strings.Join(names[:last], ", ") + " and " + names[last] + " are missing"
	}
	if usual := d.absent(coreSession, coreSeq); !typed && len(usual) > 0 {
		text += "; most types also need " + strings.Join(usual, " and ")
	}
	return text
}

func (d *draft) absent(members ...core) (names []string) {
	for _, c := range members {
		if !d.has(c) {
			names = append(names, coreNames[c])
		}
	}
	return names
}

// withMissing adds the missing members to the refusal of an invalid one (R1340).
// It reads the names again, because validation stops at that member.
func (s *Scanner) withMissing(err *EnvelopeError) *EnvelopeError {
	d, typed := &s.draft, false
	for i := range s.members {
		m := &s.members[i]
		name := s.text[m.Name.Start:m.Name.End]
		if m.Name.Escaped {
			name, _ = d.unescape(name)
		}
		c := coreOf(viewString(name))
		if c == coreNone {
			continue
		}
		d.seen |= 1 << c
		if c == coreType {
			typed = s.admitCore(m, c) == nil
		}
	}
	if text := d.missing(typed); text != "" {
		err.Detail = text + "; " + err.Detail
	}
	return err
}
