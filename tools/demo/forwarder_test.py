"""The forwarder's rules. tests/integration/tools/first_run.sh runs these, and the forwarder before a real agent."""

import random
import unittest

from forwarder import Refusal, check, parse, rewrite

HOST = "Host: 127.0.0.1:4646"


def request(*headers, target="/v1/jobs"):
    return "\r\n".join([f"GET {target} HTTP/1.1", *headers, "", ""]).encode()


def status_of(data):
    try:
        check(parse(data))
    except Refusal as refusal:
        return refusal.status
    return 200


class Forwarder(unittest.TestCase):
    def test_refuses_other_hosts_and_origins(self):
        for status, headers in [
            (200, [HOST, "Origin: http://127.0.0.1:4646", "Sec-Fetch-Site: same-origin"]),
            (200, ["host: LOCALHOST:8000"]),
            (421, []),
            (421, ["Host: localhost.example.org"]),
            (421, [HOST, "Host: example.org"]),
            (403, [HOST, "Origin: http://127.0.0.1:4658"]),
            (403, [HOST, "Origin: null"]),
            (403, [HOST, "Sec-Fetch-Site: same-site"]),
            (400, [HOST, "Origin : http://example.org"]),
            (400, [HOST, "A: b\nOrigin: http://example.org"]),
        ]:
            self.assertEqual(status_of(request(*headers)), status, headers)

    def test_other_sites_may_link_to_the_ui(self):
        self.assertEqual(status_of(request(HOST, "Sec-Fetch-Site: cross-site", target="/ui/jobs")), 200)

    def test_a_damaged_head_is_refused_or_keeps_its_meaning(self):
        chance = random.Random(1)
        passed = 0
        for _ in range(5000):
            data = bytearray(request(HOST, "Origin: http://127.0.0.1:4646", "Connection: keep-alive"))
            for _ in range(chance.randint(1, 3)):
                data[chance.randrange(len(data) - 4)] = chance.choice(b"\r\n\0 :a\xff")
            if status_of(bytes(data)) != 200:
                continue

            passed += 1
            sent = rewrite(parse(bytes(data)))
            self.assertEqual(status_of(sent), 200)
            self.assertEqual(sent.count(b"\n"), sent.count(b"\r\n"))
            self.assertEqual(parse(sent).values("connection"), ["close"])
        self.assertGreater(passed, 100)


if __name__ == "__main__":
    unittest.main()
