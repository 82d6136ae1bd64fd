#!/usr/bin/env python3
"""A stand-in for Hugging Face, as huggingface_hub's source describes it.

    fake_hub.py FOLDER PORT STORAGE_PORT

FOLDER/OWNER/MODEL/REVISION/ has a revision's files, and its commit follows from them. Files that end in .bin are in
LFS, and come from the second port after a redirect. These files in FOLDER/OWNER/MODEL/ change the model:

    private, gated    it needs the token hf_good. The token hf_other is valid too, and has no access
    slow              each LFS file takes a second, or a second for each MiB
    stalls            the LFS file whose name is in it sends nothing but its first byte

A page of a listing has three files, or as many as FOLDER/page says.
Each request is a line on standard output: "hub" or "storage", the path, the range, and the token.
"""

import hashlib
import json
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, quote, unquote, urlsplit

ROOT, PORT, STORAGE_PORT = Path(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3])
MIB = 1 << 20
Files = dict[str, bytes]
commits: dict[str, Files] = {}
stored: dict[str, tuple[Path, str, bytes]] = {}


def commit_of(folder: Path) -> str:
    files = {str(path.relative_to(folder)): path.read_bytes() for path in sorted(folder.rglob("*")) if path.is_file()}
    commit = hashlib.sha1(b"".join(name.encode() + data for name, data in files.items())).hexdigest()
    commits[commit] = files
    return commit


def entry_of(name: str, data: bytes, has_access: bool) -> dict[str, object]:
    blob_id = hashlib.sha1(b"blob %d\0" % len(data) + data).hexdigest()
    entry: dict[str, object] = {"type": "file", "oid": blob_id, "size": len(data), "path": name}
    if name.endswith(".bin"):
        entry["lfs"] = {"oid": hashlib.sha256(data).hexdigest() if has_access else "*" * 64, "size": len(data)}
    return entry


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def log_message(self, format: str, *args: object) -> None:
        pass

    def note(self, side: str) -> None:
        print(side, self.path, self.headers["Range"] or "whole", self.headers["Authorization"] or "-", flush=True)

    def begin(self, status: int, size: int = 0, headers: dict[str, str] | None = None) -> None:
        self.send_response(status)
        for name, value in {"Content-Length": str(size), **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()

    def answer(self, body: bytes, headers: dict[str, str] | None = None) -> None:
        self.begin(200, len(body), headers)
        self.wfile.write(body)


class Storage(Handler):
    def do_GET(self) -> None:
        self.note("storage")
        model, name, data = stored[urlsplit(self.path).path[1:]]
        if self.headers["Range"] == "bytes=0-0":
            self.begin(206, 1, {"Content-Range": f"bytes 0-0/{len(data)}"})
            self.wfile.write(data[:1])
            return

        self.begin(200, len(data))
        while (model / "stalls").exists() and (model / "stalls").read_text().strip() == name:
            time.sleep(0.2)
        for start in range(0, len(data), MIB):
            time.sleep(1 if (model / "slow").exists() else 0)
            self.wfile.write(data[start : start + MIB])


class Hub(Handler):
    def do_GET(self) -> None:
        self.note("hub")
        owner, name, verb, revision, *rest = urlsplit(self.path).path.removeprefix("/api/models")[1:].split("/")
        model, revision = ROOT / owner / name, unquote(revision)
        token = (self.headers["Authorization"] or "").removeprefix("Bearer ")
        is_closed = (model / "gated").exists() and token != "hf_good"

        if token not in ("", "hf_good", "hf_other"):
            self.begin(401, headers={"X-Error-Message": "Invalid credentials in Authorization header"})
        elif not model.is_dir() or ((model / "private").exists() and token != "hf_good"):
            self.begin(404 if token else 401, headers={"X-Error-Code": "RepoNotFound"} if token else {})
        elif revision not in commits and not (model / revision).is_dir():
            self.begin(404, headers={"X-Error-Code": "RevisionNotFound"})
        elif verb == "revision":
            self.answer(json.dumps({"sha": revision if revision in commits else commit_of(model / revision)}).encode())
        elif verb == "tree":
            self.list_files([entry_of(path, data, not is_closed) for path, data in commits[revision].items()])
        elif is_closed:
            self.begin(403 if token else 401, headers={"X-Error-Code": "GatedRepo"})
        else:
            self.resolve(model, revision, unquote("/".join(rest)), verb)

    def list_files(self, entries: list[dict[str, object]]) -> None:
        url = urlsplit(self.path)
        size = int((ROOT / "page").read_text()) if (ROOT / "page").exists() else 3
        start = int(parse_qs(url.query).get("cursor", ["0"])[0])
        # As a mirror does, it passes on a link to another origin.
        link = f'<http://127.0.0.1:{STORAGE_PORT}{url.path}?recursive=true&cursor={start + size}>; rel="next"'
        page = json.dumps(entries[start : start + size]).encode()
        self.answer(page, {"Link": link} if start + size < len(entries) else {})

    def resolve(self, model: Path, commit: str, name: str, verb: str) -> None:
        data = commits[commit][name]
        if name.endswith(".bin"):
            digest = hashlib.sha256(data).hexdigest()
            stored[digest] = model, name, data
            self.begin(302, headers={"Location": f"http://127.0.0.1:{STORAGE_PORT}/{digest}?signature=1"})
        elif verb == "resolve":
            self.begin(307, headers={"Location": f"/{model.relative_to(ROOT)}/resolve-cache/{commit}/{quote(name)}"})
        else:
            self.answer(data)


threading.Thread(target=ThreadingHTTPServer(("127.0.0.1", STORAGE_PORT), Storage).serve_forever, daemon=True).start()
ThreadingHTTPServer(("127.0.0.1", PORT), Hub).serve_forever()
