# Prints the failed tests in the output of "go test", each with up to 30 lines of its
# messages. If there is none, as after an error of a linter, it prints the last lines.

BEGIN { most = 30 }

{ last[NR % most] = $0 }

# With -v, a test's messages come before its verdict, mixed with those of others.
/^=== (RUN|CONT|NAME|PAUSE) / {
	running = $3
	left = 0
	next
}

# Without -v, they follow it.
/^ *--- FAIL: / || /^(panic: |fatal error: |WARNING: DATA RACE)/ {
	print
	for (i = count[$3] - most; i < count[$3]; i++) {
		if (i >= 0) print said[$3, i % most]
	}
	found = 1
	left = most
	running = ""
	next
}

/^FAIL\t/ { print }

/^ *--- (PASS|SKIP): / || /^(ok|FAIL|PASS)([ \t]|$)/ {
	left = 0
	running = ""
	next
}

left > 0 {
	print
	left--
	next
}

running != "" { said[running, count[running]++ % most] = $0 }

END {
	for (i = NR - most + 1; !found && i <= NR; i++) {
		if (i > 0) print last[i % most]
	}
}
