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

// func prefetchStrings(header unsafe.Pointer, stride uintptr, n, most int)
TEXT ·prefetchStrings(SB), NOSPLIT, $0-32
	MOVQ header+0(FP), SI
	MOVQ stride+8(FP), R8
	MOVQ n+16(FP), CX
	MOVQ most+24(FP), R9

string:
	MOVQ    (SI), AX
	MOVQ    8(SI), DX
	TESTQ   DX, DX
	JZ      next
	CMPQ    DX, R9
	CMOVQGT R9, DX
	PREFETCHT0 -1(AX)(DX*1)

line:
	PREFETCHT0 (AX)
	ADDQ       $64, AX
	SUBQ       $64, DX
	JG         line

next:
	ADDQ R8, SI
	DECQ CX
	JNZ  string
	RET
