"""As much of `vault server -dev` as vault_checks.sh needs. vault_real.sh runs the same checks against the real one.

    fake_vault.py PORT [PEM-FILE-WITH-KEY]

The root token is "root". Mounts are fixed: JWT login at jwt-nomad/, KV 2 at secret/, KV 1 at old/ and leased
credentials at rabbitmq/. Tokens and leases expire unless they are renewed. Every policy allows reading every secret.
"""

import base64
import hashlib
import json
import sys
import time
import urllib.request
import uuid
from dataclasses import dataclass, field
from typing import Any

from fake_server import Refusal, Request, Routes, serve

MOUNTS = {"secret/": ("kv", {"version": "2"}), "old/": ("kv", None), "rabbitmq/": ("rabbitmq", None)}
SHA256_DIGEST_INFO = bytes.fromhex("3031300d060960864801650304020105000420")  # RFC 8017, section 9.2


@dataclass
class Lease:
    """Of a token or of a secret. That of a secret ends with the token that has read it."""

    term: int
    parent: Lease | None = None
    about: dict[str, Any] = field(default_factory=dict)
    renewed: float = field(default_factory=time.monotonic)

    def valid(self) -> bool:
        return time.monotonic() < self.renewed + self.term and (self.parent is None or self.parent.valid())


tokens = {"root": Lease(10**9, about={"policies": ["root"]})}
leases: dict[str, Lease] = {}
written: dict[str, Any] = {}  # settings and secrets, by their paths
seal = {"sealed": False, "version": "1.0.0-fake"}


def refusal(status: int, *errors: str) -> Refusal:
    return Refusal(status, {"errors": errors})


def require_unsealed() -> None:
    if seal["sealed"]:
        raise refusal(503, "Vault is sealed")


def token_of(request: Request) -> Lease:
    require_unsealed()
    token = tokens.get(request.headers.get("X-Vault-Token", ""))
    if token is None or not token.valid():
        raise refusal(403, "permission denied")
    return token


def require_root(request: Request) -> None:
    if token_of(request) is not tokens["root"]:
        raise refusal(403, "permission denied")


def decoded(text: str) -> bytes:
    return base64.urlsafe_b64decode(text + "==")


def verified_claims(jwt: str) -> Any:
    header, claims, signature = jwt.split(".")
    with urllib.request.urlopen(written["auth/jwt-nomad/config"]["jwks_url"], timeout=30) as answer:
        keys = [key for key in json.load(answer)["keys"] if key["kid"] == json.loads(decoded(header))["kid"]]

    digest = SHA256_DIGEST_INFO + hashlib.sha256(f"{header}.{claims}".encode()).digest()
    for key in keys:
        size = len(decoded(key["n"]))
        padded = pow(*(int.from_bytes(decoded(number)) for number in (signature, key["e"], key["n"])))
        if padded.to_bytes(size) == b"\0\1" + (b"\0" + digest).rjust(size - 2, b"\xff"):
            return json.loads(decoded(claims))
    raise refusal(400, "error validating token: error verifying token signature")


def auth_of(name: str) -> Any:
    return {"auth": {"client_token": name, "lease_duration": tokens[name].term, "renewable": True}}


def login(request: Request) -> Any:
    require_unsealed()
    role_name = request.json().get("role") or written["auth/jwt-nomad/config"]["default_role"]
    role = written.get(f"auth/jwt-nomad/role/{role_name}")
    if role is None:
        raise refusal(400, f'role "{role_name}" could not be found')

    claims = verified_claims(request.json()["jwt"])
    audiences = claims["aud"] if isinstance(claims["aud"], list) else [claims["aud"]]
    if not set(audiences) & set(role["bound_audiences"]):
        raise refusal(400, "error validating token: invalid audience (aud) claim")
    if claims["exp"] < time.time():
        raise refusal(400, "error validating token: token is expired")

    name = f"hvs.{uuid.uuid4().hex}"
    user = claims[role["user_claim"].removeprefix("/")]
    about = {"policies": ["default", *role["token_policies"]], "display_name": f"jwt-nomad-{user}"}
    tokens[name] = Lease(role["token_period"], about=about)
    return auth_of(name)


def renew_token(request: Request) -> Any:
    token_of(request).renewed = time.monotonic()
    return auth_of(request.headers["X-Vault-Token"])


def revoke_token(request: Request) -> None:
    token_of(request).term = 0


def mount_of(request: Request, mount: str) -> Any:
    token_of(request)
    if mount not in MOUNTS:
        raise refusal(403, "preflight capability check returned 403")
    return {"data": {"path": mount, "type": MOUNTS[mount][0], "options": MOUNTS[mount][1]}}


def write(request: Request) -> None:
    require_root(request)
    written[request.path] = request.json()


def read(request: Request) -> Any:
    token_of(request)
    if request.path not in written:
        raise refusal(404)
    if request.path.startswith("secret/"):
        return {"lease_id": "", "lease_duration": 0, "data": {**written[request.path], "metadata": {"version": 1}}}
    return {"lease_id": "", "lease_duration": written[request.path].get("ttl", 2764800), "data": written[request.path]}


def terms_of(name: str) -> dict[str, Any]:
    return {"lease_id": name, "lease_duration": leases[name].term, "renewable": True}


def issue_credentials(request: Request) -> Any:
    name = f"{request.path}/{uuid.uuid4().hex}"
    leases[name] = Lease(written["rabbitmq/config/lease"]["ttl"], parent=token_of(request))
    return {**terms_of(name), "data": {"username": f"user-{uuid.uuid4()}", "password": uuid.uuid4().hex}}


def valid_lease(request: Request, error: str) -> str:
    token_of(request)
    name: str = request.json()["lease_id"]
    if name not in leases or not leases[name].valid():
        raise refusal(400, error)
    return name


def renew_lease(request: Request) -> Any:
    name = valid_lease(request, "lease not found")
    leases[name].renewed = time.monotonic()
    return terms_of(name)


def seal_vault(request: Request) -> None:
    require_root(request)
    seal["sealed"] = True


def unseal_vault(_: Request) -> Any:
    seal["sealed"] = False
    return seal


ROUTES: Routes = {
    "GET sys/seal-status": lambda _: seal,
    "PUT sys/seal": seal_vault,
    "PUT sys/unseal": unseal_vault,
    "GET sys/internal/ui/mounts/([^/]+/).*": mount_of,
    "PUT sys/leases/lookup": lambda request: {"data": {"id": valid_lease(request, "invalid lease")}},
    "PUT sys/leases/renew": renew_lease,
    "PUT auth/jwt-nomad/login": login,
    "GET auth/token/lookup-self": lambda request: {"data": token_of(request).about},
    "PUT auth/token/renew-self": renew_token,
    "PUT auth/token/revoke-self": revoke_token,
    "GET rabbitmq/creds/.+": issue_credentials,
    "GET (?:secret/data|old)/.+": read,
    "PUT (?:sys/mounts|sys/auth|sys/policy|auth/jwt-nomad|secret/data|old|rabbitmq)/.+": write,
}

if __name__ == "__main__":
    serve(int(sys.argv[1]), ROUTES, empty_status=204, certificate="".join(sys.argv[2:]))
