// The file steppe-proxy as data, for carried_program.cc.
__asm__(
    ".section .rodata.steppe_proxy, \"a\"\n"
    ".global steppe_proxy_begin, steppe_proxy_end\n"
    ".hidden steppe_proxy_begin, steppe_proxy_end\n"
    "steppe_proxy_begin:\n"
    ".incbin \"steppe-proxy\"\n"
    "steppe_proxy_end:\n"
    ".previous\n");
