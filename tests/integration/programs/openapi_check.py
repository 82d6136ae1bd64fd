#!/usr/bin/env python3
"""openapi_check.py JOB PATH...: compares the answers of the agent at NOMAD_ADDR with its OpenAPI description.

It reads the paths, and every route whose parameters it can fill from the running JOB, and makes a few writes.
The check is stricter than JSON Schema: a key that is not described is an error.
"""

import json
import os
import re
import ssl
import sys
import urllib.error
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

MIN_OPERATIONS = 90
TYPES = {
    "null": [type(None)],
    "boolean": [bool],
    "integer": [int],
    "number": [int, float],
    "string": [str],
    "array": [list],
    "object": [dict],
}
TLS = ssl.create_default_context(cafile=os.environ["NOMAD_CACERT"])


def call(verb: str, path: str, body: object = None) -> Any:
    data = None if body is None else json.dumps(body).encode()
    headers = {"X-Nomad-Token": os.environ["NOMAD_TOKEN"]}
    request = urllib.request.Request(os.environ["NOMAD_ADDR"] + path, data, headers, method=verb.upper())
    with urllib.request.urlopen(request, context=TLS, timeout=30) as response:
        return json.load(response)


def json_schema(holder: Any) -> Any:
    return holder.get("content", {}).get("application/json", {}).get("schema")


class Checker:
    def __init__(self) -> None:
        self.document = call("get", "/v1/openapi.json")
        self.paths = self.document["paths"]
        self.checked: set[str] = set()
        self.errors: list[str] = []

    def resolve(self, reference: str) -> Any:
        found = self.document
        for key in reference.split("/")[1:]:
            found = found[key]
        return found

    def mismatches(self, schema: Any, value: Any, where: str) -> Iterator[str]:
        if "$ref" in schema:
            schema = self.resolve(schema["$ref"])
        choices = [list(self.mismatches(choice, value, where)) for choice in schema.get("anyOf", [])]
        if choices and all(choices):
            yield from choices[0]
        if schema.get("const", value) != value:
            yield f"{where} is not {schema['const']}"
        if "type" not in schema:
            return

        names = [schema["type"]] if isinstance(schema["type"], str) else schema["type"]
        if not any(type(value) in TYPES[name] for name in names):
            yield f"{where} is {value!r:.60}, not {names}"
        elif isinstance(value, list):
            for item in value:
                yield from self.mismatches(schema["items"], item, where + "[]")
        elif isinstance(value, dict):
            for key, item in value.items():
                inner = schema.get("properties", {}).get(key, schema.get("additionalProperties"))
                if inner is None:
                    yield f"{where}.{key} is not described"
                else:
                    yield from self.mismatches(inner, item, f"{where}.{key}")

    def check(self, verb: str, path: str, body: object = None) -> Any:
        matching = [one for one in self.paths if re.fullmatch(re.sub(r"{\w+}", ".+", one), path.partition("?")[0])]
        operation = self.paths[max(matching, key=lambda one: len(re.sub(r"{\w+}", "", one)))][verb]
        if body is not None:
            self.errors += self.mismatches(json_schema(operation["requestBody"]), body, f"the request to {path} ")

        answer = call(verb, path, body)
        self.errors += self.mismatches(json_schema(operation["responses"]["200"]), answer, f"{verb} {path} ")
        self.checked.add(operation["operationId"])
        return answer

    def check_document(self) -> None:
        for reference in set(re.findall(r'"\$ref": "(.*?)"', json.dumps(self.document))):
            self.resolve(reference)
        ids = [operation["operationId"] for item in self.paths.values() for operation in item.values()]
        assert len(ids) == len(set(ids)), "two operations have one id"

        page = Path("/src/docs/reference/http-api.md").read_text()
        rows = re.findall(r"^\| `(/.*?)` \| (.*?) \|", page, re.M)
        listed = {(re.sub(r":\w+", "", path), verb) for path, verbs in rows for verb in verbs.lower().split(", ")}
        described = {(re.sub(r"{\w+}", "", path), verb) for path, item in self.paths.items() for verb in item}
        assert listed == described, listed ^ described

        for planted in ({"TaskGroups": [{"Count": "1"}]}, {"Unknown": 1}, None):
            assert list(self.mismatches({"$ref": "#/components/schemas/Job"}, planted, "")), planted

    def check_reads(self, values: dict[str, str]) -> None:
        for template, item in self.paths.items():
            typed = "get" in item and json_schema(item["get"]["responses"].get("200", {}))
            if not typed or not values.keys() >= set(re.findall(r"{(\w+)}", template)):
                continue
            try:
                self.check("get", template.format(**values))
            except urllib.error.HTTPError as error:
                print(f"not checked: {template} answers {error.code}")


def main(job: str, *paths: str) -> None:
    checker = Checker()
    checker.check_document()
    for path in paths:
        checker.check("get", "/v1/" + path)

    alloc = checker.check("get", f"/v1/job/{job}/allocations")[0]
    node = alloc["NodeID"]
    ids = {"alloc_id": alloc["ID"], "node_id": node, "eval_id": alloc["EvalID"]}
    checker.check_reads({"job_id": job, "name": job} | ids)

    changed = checker.check("get", f"/v1/job/{job}") | {"Meta": {"changed": "yes"}}
    checker.check("put", f"/v1/job/{job}/plan", {"Job": changed, "Diff": True})
    checker.check("post", "/v1/jobs", {"Job": changed})
    checker.check("put", f"/v1/node/{node}/eligibility", {"Eligibility": "eligible"})
    checker.check("put", "/v1/var/a/b", {"Items": {"key": "value"}})
    checker.check("put", "/v1/acl/token", {"Type": "management"})
    checker.check("post", "/v1/search", {"Prefix": job, "Context": "all"})
    checker.check("delete", f"/v1/job/{job}")

    print(f"checked {len(checker.checked)} operations")
    assert len(checker.checked) >= MIN_OPERATIONS
    sys.exit("\n".join(checker.errors) or 0)


if __name__ == "__main__":
    main(*sys.argv[1:])
