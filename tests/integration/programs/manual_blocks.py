"""manual_blocks.py OUT PAGE...: writes each example of the pages to OUT/PAGE.LINE.KIND.

KIND is sh for commands, job for a job file, agent for an agent's configuration, and txt for anything else. A part of a
job is completed to a whole one.
"""

import re
import sys
import textwrap
from pathlib import Path

BLOCK = re.compile(r"(?m)^```hcl\n((?s:.*?))^```|^```text\n(?s:.*?)^```|(?<=\n\n)((?: {4}.*\n|\n(?= {4}))+)")
COMMAND = re.compile(r"(?m)^ *(\$ )?(steppe|sudo|curl|consul \w|vault \w|eval|tools/|flock)|\| steppe ")
AGENT = re.compile(r"(client|plugin|server|logs|ui|telemetry|service_catalog|consul) .*{|vault {\n|"
                   r"(data_dir|bind_addr|http_api_host_names|leave_on_terminate) ")
CONFIG = 'config { image = "busybox:1" }\n'
# Each row wraps what begins so into the next larger block.
WRAPPERS = [
    ("connect ", 'network { mode = "bridge" }\nservice {\nname = "s"\n%s}\n'),
    ("service ", 'network {\nport "http" {}\n}\n%s'),
    ("device ", "resources {\n%s}\n"),
    ("(meta|secret|vault|template|resources|env) ", CONFIG + "%s"),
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


for page in map(Path, sys.argv[2:]):
    source = page.read_text()
    for block in BLOCK.finditer(source):
        if example := block[1] or block[2]:
            kind, content = classified(textwrap.dedent(example))
            line = source.count("\n", 0, block.start()) + 1
            Path(sys.argv[1], f"{page.stem}.{line:03}.{kind}").write_text(content)
