"""manual_output.py SHOWN PRINTED: fails unless each line that the manual shows is among the printed lines.

`...` stands for any text. Ids, times, addresses, log indexes and the widths of columns differ between runs, and so may
the order of rows.
"""

import re
import sys
from pathlib import Path

VARYING = [
    (r"(?<=\d)\+(g[0-9a-f]+(\.modified)?|unknown)", ""),  # tools/stamp.cmake appends these to the version.
    (r"\d{4}-\d\d-\d\dT[\d:.]+Z", "<time>"),
    (r"\b[0-9a-f]{8,}(-[0-9a-f]{4,})*\b", "<id>"),
    (r"\b\d+(\.\d+){3}\b", "<address>"),
    (r":[23]\d{4}\b", ":<dynamic port>"),
    (r"\b(\d+[hms])+(?= ago| from now| old)", "<duration>"),
    (r"sent .* paused for \d+ ms", "<sizes and pause>"),
    (r"(?<=index )\d+", "<index>"),
    (r"\s+", " "),
]


def normalized(line):
    for pattern, placeholder in VARYING:
        line = re.sub(pattern, placeholder, line)
    return line.strip()


def missing(shown, printed):
    candidates = [normalized(line) for line in printed]
    for line in shown:
        pattern = ".*".join(re.escape(part) for part in normalized(line).split("..."))
        if pattern and not any(re.fullmatch(pattern, candidate) for candidate in candidates):
            yield f"not printed: {line}"


if __name__ == "__main__":
    texts = [Path(name).read_text(errors="replace").splitlines() for name in sys.argv[1:]]
    sys.exit("\n".join(missing(*texts)) or 0)
