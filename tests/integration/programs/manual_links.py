"""Checks the links of all Markdown pages below a directory: files, anchors, and that each page in docs/ is linked."""

import os
import re
import sys
from pathlib import Path

SKIPPED = {"build", "node_modules", "target", "corpus"}


def prose(page):
    """The lines of a page that are outside code blocks, with their numbers."""
    fenced = False
    for number, line in enumerate(page.read_text().splitlines(), 1):
        if line.startswith("```"):
            fenced = not fenced
        elif not fenced and not line.startswith("    "):
            yield number, line


def anchors(page):
    """The anchors that a Markdown renderer derives from the headings."""
    found = set()
    for _, line in prose(page):
        if heading := re.match(r"#+ +(.*)", line):
            base = re.sub(r"[^\w\- ]", "", heading[1].lower()).replace(" ", "-")
            name, repeat = base, 0
            while name in found:
                repeat += 1
                name = f"{base}-{repeat}"
            found.add(name)
    return found


def pages(root):
    for directory, folders, files in os.walk(root):
        folders[:] = [name for name in folders if name not in SKIPPED and not name.startswith(".")]
        yield from (Path(directory, name) for name in files if name.endswith(".md"))


def findings(root):
    linked = set()
    for page in pages(root):
        for number, line in prose(page):
            for link in re.findall(r"\]\(([^)\s]+)\)", re.sub(r"`[^`]*`", "", line)):
                if re.match(r"[a-z]+:", link):
                    continue
                path, _, anchor = link.partition("#")
                target = (page.parent / path).resolve() if path else page
                if target != page:
                    linked.add(target)
                if not target.exists():
                    yield f"{page}:{number}: {path} does not exist"
                elif anchor and target.suffix == ".md" and anchor not in anchors(target):
                    yield f"{page}:{number}: {target.name} has no heading #{anchor}"
    for page in pages(root / "docs"):
        if page not in linked:
            yield f"{page}: no page links to it"


if __name__ == "__main__":
    sys.exit("\n".join(findings(Path(sys.argv[1]).resolve())) or 0)
