// The file steppe-dns as data, for dns_process.cc.
__asm__(
    ".section .rodata.steppe_dns, \"a\"\n"
    ".global steppe_dns_begin, steppe_dns_end\n"
    ".hidden steppe_dns_begin, steppe_dns_end\n"
    "steppe_dns_begin:\n"
    ".incbin \"steppe-dns\"\n"
    "steppe_dns_end:\n"
    ".previous\n");
