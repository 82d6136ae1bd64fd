// Stands in for a kernel on QEMU's Raspberry Pi 3: writes the device tree that it was given to the PL011, and resets.
  b start
  .word 0
  .quad 0, 0x10000, 0xa, 0, 0, 0  // offset, size, flags (Linux, Documentation/arch/arm64/booting.rst)
  .ascii "ARMd"
  .word 0
start:
  ldr w1, [x0, #4]
  rev w1, w1
  ldr w2, =0x3f201000
next:
  ldrb w3, [x0], #1
  str w3, [x2]
  subs w1, w1, #1
  b.ne next
  ldr w2, =0x3f10001c  // PM_RSTC
  ldr w3, =0x5a000020
  str w3, [x2]
  b .
