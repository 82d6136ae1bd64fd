"""manual_blocks.py OUT ROOT: writes each example of the README and the manual to OUT/PAGE.LINE.KIND.

KIND is sh for commands, job for a job file, agent for an agent's configuration, and txt for anything else. A part of a
job is completed to a whole one. The output that follows commands with a `$` goes to OUT/shown/, under the same name.
PAGE is `jobs` for docs/jobs.md, and `reference-jobs` for docs/reference/jobs.md.
"""

import re
import sys
import textwrap
from pathlib import Path

BLOCK = re.compile(r"(?m)^```hcl\n((?s:.*?))^```|^```text\n(?s:.*?)^```|(?<=\n\n)((?: {4}.*\n|\n(?= {4}))+)")
COMMAND = re.compile(r"(?m)^ *(\$ )?(steppe\b(?!\.)|sudo|curl|consul \w|vault \w|eval|tools/|flock)|\| steppe ")
AGENT = re.compile(r"(client|plugin|server|logs|ui|telemetry|service_catalog|consul) .*{|vault {\n|"
                   r"(data_dir|bind_addr|http_api_host_names|leave_on_terminate) ")
CONFIG = 'config { image = "busybox:1" }\n'
# Each row wraps what begins so into the next larger block.
WRAPPERS = [
    (r"meta {\s+steppe_", 'group "g" {\n%s# task …\n}\n'),
    ("connect ", 'network { mode = "bridge" }\nservice {\nname = "s"\n%s}\n'),
    ("service ", 'network {\nport "http" {}\n}\n%s'),
    ("device ", "resources {\n%s}\n"),
    ("(artifact|meta|secret|vault|template|resources|env) ", CONFIG + "%s"),
    (r"(config|constraint) (?s:.*)image += ", 'task "t" {\ndriver = "docker"\n%s}\n'),
    ("(config|constraint) ", 'task "t" {\ndriver = "exec"\n%s}\n'),
    ("(network|ephemeral_disk|volume) ", 'group "g" {\n%s# task …\n}\n'),
    ("task ", 'group "g" {\n%s}\n'),
    ("group ", 'job "part" {\n%s}\n'),
]


def classified(text):
    if text.startswith("$ "):
        return "sh", "".join(re.findall(r"(?m)^\$ (.*\n)", text))
    if COMMAND.search(text):
        return "sh", text
    if AGENT.match(text):
        return "agent", text

    for beginning, wrapper in WRAPPERS:
        if re.match(beginning, text):
            text = wrapper % text
    text = re.sub("# task ….*", f'task "other" {{\ndriver = "docker"\n{CONFIG}}}', text)
    return "job" if text.startswith("job ") else "txt", text


out, root = map(Path, sys.argv[1:])
(out / "shown").mkdir(parents=True)
for page in [root / "README.md", *root.glob("docs/**/*.md")]:
    prefix = "reference-" if page.parent.name == "reference" else ""
    source = page.read_text()
    for block in BLOCK.finditer(source):
        if example := textwrap.dedent(block[1] or block[2] or ""):
            kind, content = classified(example)
            line = source.count("\n", 0, block.start()) + 1
            name = f"{prefix}{page.stem}.{line:03}.{kind}"
            (out / name).write_text(content)
            shown = re.sub(r"(?m)^\$ .*\n", "", example) if example.startswith("$ ") else ""
            (out / "shown" / name).write_text(shown)
