"""An OpenID provider for acl.sh, on loopback: one user, one client, signatures by the openssl program.

identity_provider.py PORT KEY CLIENT_SECRET; GET /jwt?aud=A gives a token as a CI system would.
"""

import base64
import hashlib
import http.server
import json
import subprocess
import sys
import time
import urllib.parse

port, key, client_secret = int(sys.argv[1]), sys.argv[2], sys.argv[3]
issuer = f"http://127.0.0.1:{port}"
visits = {}


def encoded(data):
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def signed(**claims):
    claims.update(iss=issuer, sub="ann", iat=int(time.time()), exp=int(time.time()) + 600)
    text = ".".join(encoded(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": "one"}, claims))
    return (
        text + "." + encoded(subprocess.check_output(["openssl", "dgst", "-sha256", "-sign", key], input=text.encode()))
    )


class Provider(http.server.BaseHTTPRequestHandler):
    def answer(self, body, status=200, location=None):
        data = (body if isinstance(body, str) else json.dumps(body)).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        if location:
            self.send_header("Location", location)
        self.end_headers()
        self.wfile.write(data)

    def do_GET(self):
        path, _, query = self.path.partition("?")
        asked = dict(urllib.parse.parse_qsl(query))
        if not self.headers["User-Agent"]:
            self.answer("", 403)
        elif path == "/moved-keys":
            self.answer("", 301, "/keys")
        elif path == "/.well-known/openid-configuration":
            places = {f"{name}_endpoint": f"{issuer}/{name}" for name in ("authorization", "token", "userinfo")}
            self.answer({"issuer": issuer, "jwks_uri": issuer + "/moved-keys", **places})
        elif path == "/keys":
            modulus = subprocess.check_output(["openssl", "rsa", "-in", key, "-noout", "-modulus"], text=True).strip()
            self.answer({"keys": [{"kty": "RSA", "kid": "one", "e": "AQAB", "n": encoded(bytes.fromhex(modulus[8:]))}]})
        elif path == "/jwt":
            self.answer(signed(aud=asked["aud"], groups=["dev"]))
        elif path == "/authorization":
            code = f"code-{len(visits)}"
            visits[code] = asked
            self.answer("", 302, f"{asked['redirect_uri']}?code={code}&state={asked['state']}")
        elif path == "/userinfo" and self.headers["Authorization"] == "Bearer access":
            self.answer({"sub": "ann", "groups": ["dev"]})
        else:
            self.answer("", 404)

    def do_POST(self):
        form = dict(urllib.parse.parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        visit = visits[form["code"]]
        basic = "Basic " + base64.b64encode(f"cluster:{client_secret}".encode()).decode()
        # The first visit takes the secret only by Basic, later ones only in the form.
        known = (
            self.headers["Authorization"] == basic
            if form["code"] == "code-0"
            else form.get("client_secret") == client_secret
        )
        challenge = encoded(hashlib.sha256(form["code_verifier"].encode()).digest())
        if not known or challenge != visit["code_challenge"]:
            return self.answer("", 401)
        return self.answer(
            {"access_token": "access", "id_token": signed(aud="cluster", nonce=visit["nonce"], groups=["stale"])}
        )


http.server.HTTPServer(("127.0.0.1", port), Provider).serve_forever()
