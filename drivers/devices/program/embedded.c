// The file steppe-gpu as data, for card_link.cc.
__asm__(
    ".section .rodata.steppe_gpu, \"a\"\n"
    ".global steppe_gpu_begin, steppe_gpu_end\n"
    ".hidden steppe_gpu_begin, steppe_gpu_end\n"
    "steppe_gpu_begin:\n"
    ".incbin \"steppe-gpu\"\n"
    "steppe_gpu_end:\n"
    ".previous\n");
