//go:build !purego

#include "textflag.h"

// func Prefetch(addresses []uintptr, size uintptr)
TEXT ·Prefetch(SB), NOSPLIT, $0-32
	MOVQ  addresses_base+0(FP), SI
	MOVQ  addresses_len+8(FP), CX
	MOVQ  size+24(FP), R8
	DECQ  R8 // The offset of the last byte.
	TESTQ CX, CX
	JZ    done

address:
	MOVQ (SI), AX
	XORQ DX, DX

line:
	PREFETCHT0 (AX)(DX*1)
	ADDQ       $64, DX
	CMPQ       DX, R8
	JB         line
	PREFETCHT0 (AX)(R8*1)
	ADDQ       $8, SI
	DECQ       CX
	JNZ        address

done:
	RET
