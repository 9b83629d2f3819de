#include "textflag.h"

#define SYS_clock_gettime 228

GLOBL offset<>(SB), NOPTR, $8

// The runtime reads both clocks through one pointer to the kernel's clock_gettime.
// shiftClocks points that at shifted.
TEXT ·shiftClocks(SB), NOSPLIT, $0-8
	MOVQ offset+0(FP), AX
	MOVQ AX, offset<>(SB)
	LEAQ shifted<>(SB), AX
	MOVQ AX, runtime·vdsoClockgettimeSym(SB)
	RET

// shifted is called like a C function, with the clock in DI and a timespec at SI.
// The system call takes the same registers, and preserves them.
TEXT shifted<>(SB), NOSPLIT|NOFRAME, $0
	MOVQ $SYS_clock_gettime, AX
	SYSCALL
	MOVQ offset<>(SB), CX
	MOVQ (CX), CX
	ADDQ CX, (SI) // tv_sec
	RET
