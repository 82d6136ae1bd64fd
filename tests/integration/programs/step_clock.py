"""step_clock.py SECONDS PID...: from now on, the wall clock of these processes is so many seconds ahead of the host's.

The host's clock is not touched, and static programs are covered: each process's private copy of the vDSO gets
replacements for the functions that read the time. x86-64 only.
"""

import struct
import sys

PT_DYNAMIC, DT_HASH, DT_STRTAB, DT_SYMTAB = 2, 4, 5, 6
PROGRAM_HEADER_SIZE, SYMBOL_SIZE, STUB_ROOM = 56, 24, 48


def stubs(seconds):
    step = struct.pack("<i", seconds).hex()
    listings = {
        b"__vdso_clock_gettime": [
            "b8e4000000 0f05",  # the system call
            "85ff 7405",  # CLOCK_REALTIME?
            "83ff05 7507",  # CLOCK_REALTIME_COARSE?
            "488106" + step,  # add to [rsi]
        ],
        b"__vdso_gettimeofday": [
            "b860000000 0f05",
            "4885ff 7407",  # unless rdi is null,
            "488107" + step,  # add to [rdi]
        ],
        b"__vdso_time": [
            "b8c9000000 0f05",
            "4805" + step,  # add to rax
            "4885ff 7403 488907",  # and store it unless rdi is null
        ],
    }
    return {name: bytes.fromhex("".join(lines) + "c3") for name, lines in listings.items()}


def symbols(image):
    header = struct.unpack_from("<Q", image, 32)[0]
    while struct.unpack_from("<I", image, header)[0] != PT_DYNAMIC:
        header += PROGRAM_HEADER_SIZE

    offset, _, _, size = struct.unpack_from("<4Q", image, header + 8)
    tags = dict(struct.iter_unpack("<QQ", image[offset : offset + size]))
    count = struct.unpack_from("<I", image, tags[DT_HASH] + 4)[0]

    found = {}
    for name, _, value, _ in struct.iter_unpack("<IIQQ", image[tags[DT_SYMTAB] :][: count * SYMBOL_SIZE]):
        found[image[tags[DT_STRTAB] + name :].partition(b"\0")[0]] = value
    return found


def step(pid, seconds):
    with open(f"/proc/{pid}/maps") as maps:
        span = next(line.split()[0] for line in maps if "[vdso]" in line)
    start, end = (int(address, 16) for address in span.split("-"))

    with open(f"/proc/{pid}/mem", "r+b", buffering=0) as memory:
        memory.seek(start)
        entries = symbols(memory.read(end - start))

        # The end of the mapping is unused.
        for number, (name, code) in enumerate(stubs(seconds).items(), 1):
            stub, entry = end - number * STUB_ROOM, start + entries[name]
            memory.seek(stub)
            memory.write(code)
            memory.seek(entry)
            memory.write(b"\xe9" + struct.pack("<i", stub - entry - 5))


for process in sys.argv[2:]:
    step(process, int(sys.argv[1]))
