// Who is signed in, and what that token may do.
import { setParameter } from "../router";
import { Signal } from "../signal";
import { acls, base, stored } from "../site";
import { api, ApiError, messageOf, put, token } from "./http";
import { refusals, useLive } from "./live";
import { get } from "./socket";
import type { Token } from "./types";

export const session = new Signal<{ self?: Token; problem?: string }>({});
/** Changes when the page may have another user. Whatever holds a user's text or secrets then drops it. */
export const user = new Signal(0);
/** Whose token has ended by itself. That user's page is hidden until the next token is known, and kept for its like. */
export const lapsed = new Signal("");
const likenessOf = ({ Name, Type, Policies, Roles }: Token) => JSON.stringify([Name, Type, Policies, Roles]);
let checking = "";

function welcome(self: Token) {
  if (lapsed.value && lapsed.value !== likenessOf(self)) user.set(user.value + 1);
  lapsed.set("");
  session.set({ self });
}

async function check() {
  const secret = token.value;
  if (!acls || !secret || checking === secret) return;
  checking = secret;
  try {
    const self = await get<Token>("/v1/acl/token/self");
    if (token.value === secret && session.value.self?.SecretID !== secret) welcome(self);
  } catch (error) {
    if (token.value === secret && error instanceof ApiError && (error.status === 403 || error.status === 404)) {
      if (session.value.self) lapsed.set(likenessOf(session.value.self));
      session.set({ problem: "Your token has expired, was revoked or is not known here. Sign in again to continue." });
      token.set("");
    }
  }
  checking = "";
}
refusals.listen(() => void check());
token.listen(() => {
  if (session.value.self) user.set(user.value + 1);
  if (token.value || session.value.self) session.set({});
  void check();
});

const pendingLogin = stored("sessionStorage", "login");
const redirectUri = new URL("settings/tokens", base).href;

export async function startSingleSignOn(method: string) {
  const nonce = crypto.getRandomValues(new Uint32Array(4)).join("-");
  const login = { AuthMethodName: method, ClientNonce: nonce, RedirectURI: redirectUri };
  const { AuthURL } = await put<{ AuthURL: string }>("/v1/acl/oidc/auth-url", login);
  if (!/^https?:/.test(AuthURL)) throw new Error("The provider's address is not a web address.");
  pendingLogin.write(JSON.stringify({ login, back: location.href }));
  location.assign(AuthURL);
}

async function exchangeLink(secret: string): Promise<string> {
  try {
    return (await put<{ Token: Token }>("/v1/acl/token/onetime/exchange", { OneTimeSecretID: secret })).Token.SecretID;
  } catch (cause) {
    if (!(cause instanceof ApiError) || cause.status !== 403) throw cause;
    throw new Error("this link was used already, or has expired. A link works once, within ten minutes.", { cause });
  }
}

/** Completes a sign-in that the address carries: a one-time token, or a provider's answer. Returns where to go next. */
export async function restoreSession(): Promise<string | undefined> {
  const query = new URLSearchParams(location.search);
  const once = query.get("ott");
  const pending = pendingLogin.read();
  try {
    if (once) {
      setParameter("ott", "");
      token.set(await exchangeLink(once));
    } else if (pending && (query.has("state") || query.has("error"))) {
      pendingLogin.write("");
      if (query.has("error")) throw new Error(query.get("error_description") ?? query.get("error") ?? "");
      const { login, back } = JSON.parse(pending) as { login: object; back: string };
      const answer = { State: query.get("state"), Code: query.get("code"), Iss: query.get("iss") ?? "" };
      token.set((await put<Token>("/v1/acl/oidc/complete-auth", { ...login, ...answer })).SecretID);
      return back;
    }
  } catch (error) {
    session.set({ problem: `Signing in failed: ${messageOf(error)}` });
  }
  void check();
}

export interface Rights {
  known: boolean;
  /** Any one of the capabilities, in this namespace or for the whole cluster. */
  has(...capabilities: string[]): boolean;
  anywhere(...capabilities: string[]): boolean;
  variable(access: string): boolean;
}

export function useRights(namespace = "default", variablePath = ""): Rights {
  const path = acls ? api`/v1/acl/rights?namespace=${namespace}&path=${variablePath}` : null;
  const { data } = useLive<Record<"Capabilities" | "Anywhere" | "Variables", string[]>>(path, { poll: 10_000 });
  const among = (held: string[] | undefined, wanted: string[]) => !acls || wanted.some((one) => held?.includes(one));
  return {
    known: !acls || !!data,
    has: (...wanted) => among(data?.Capabilities, wanted),
    anywhere: (...wanted) => among(data?.Anywhere, wanted),
    variable: (access) => among(data?.Variables, [access]),
  };
}
