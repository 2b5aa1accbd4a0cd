//go:build !purego

#include "textflag.h"

// SPLAT copies a 32-bit value into the eight lanes of the register y, whose low half is x.
#define SPLAT(value, x, y) MOVL value, AX; VMOVD AX, x; VPBROADCASTD x, y

// ROTATE rotates the lanes of Y0 to the left, and XORSHIFT computes c ^= c >> n in them.
#define ROTATE(n) VPSLLD $n, Y0, Y1; VPSRLD $(32-n), Y0, Y0; VPOR Y1, Y0, Y0
#define XORSHIFT(n) VPSRLD $n, Y0, Y1; VPXOR Y1, Y0, Y0

// The loop is the function murmur in keygroup.go, step by step, for eight hashes.
//
// func maskedGroupsAVX2(hashes *uint32, out *uint16, n int, mask uint32)
TEXT ·maskedGroupsAVX2(SB), NOSPLIT, $0-28
	MOVQ hashes+0(FP), SI
	MOVQ out+8(FP), DI
	MOVQ n+16(FP), CX
	MOVL mask+24(FP), DX
	SPLAT(DX, X2, Y2)
	SPLAT($0xCC9E2D51, X3, Y3)
	SPLAT($0x1B873593, X4, Y4)
	SPLAT($0xE6546B64, X5, Y5)
	SPLAT($4, X6, Y6)
	SPLAT($0x85EBCA6B, X7, Y7)
	SPLAT($0xC2B2AE35, X8, Y8)

loop:
	VPMULLD (SI), Y3, Y0
	ROTATE(15)
	VPMULLD Y4, Y0, Y0
	ROTATE(13)
	VPSLLD  $2, Y0, Y1
	VPADDD  Y1, Y0, Y0
	VPADDD  Y5, Y0, Y0
	VPXOR   Y6, Y0, Y0
	XORSHIFT(16)
	VPMULLD Y7, Y0, Y0
	XORSHIFT(13)
	VPMULLD Y8, Y0, Y0
	XORSHIFT(16)

	// The smallest int32 keeps its value, and the mask turns it into 0.
	VPABSD Y0, Y0
	VPAND  Y2, Y0, Y0

	VEXTRACTI128 $1, Y0, X1
	VPACKUSDW    X1, X0, X0
	VMOVDQU      X0, (DI)
	ADDQ         $32, SI
	ADDQ         $16, DI
	SUBQ         $8, CX
	JNZ          loop
	VZEROUPPER
	RET
