package aep

import "testing"

// Covers R140.
func TestInstructIsACommandAndItsOutcomesAreNot(t *testing.T) {
	for command, want := range map[string][2]string{
		TypeInstruct:                {TypeInstructionDelivered, TypeInstructionDropped},
		InstructType("claude-code"): {"x.claude-code.instruction.delivered", "x.claude-code.instruction.dropped"},
	} {
		delivered, dropped, ok := InstructOutcomes(command)
		if !ok || [2]string{delivered, dropped} != want || ClassOf(command) != ClassCommand {
			t.Errorf("%s: outcomes %q and %q, class %v", command, delivered, dropped, ClassOf(command))
		}
		for _, outcome := range want {
			if !validType([]byte(outcome)) || ClassOf(outcome) != ClassOrdinary {
				t.Errorf("%s is not an ordinary event", outcome)
			}
		}
	}
	for _, other := range []string{"control.cancel", "x.control.instruct", "x.a.b.control.instruct"} {
		if _, _, ok := InstructOutcomes(other); ok {
			t.Errorf("%s has outcomes", other)
		}
	}
}
