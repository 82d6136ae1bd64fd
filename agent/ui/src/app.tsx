import { useEffect, useRef } from "preact/hooks";
import { api, reachable, region, token } from "./api/http";
import { useLive } from "./api/live";
import { lapsed, session, user, useRights } from "./api/session";
import { connection } from "./api/socket";
import logo from "./logo.svg";
import SignIn from "./pages/sign_in";
import { Overlays } from "./parts/action";
import { Menu } from "./parts/menu";
import { NewJoinTokens } from "./parts/nodes/new_join_tokens";
import { NewSecrets } from "./parts/new_secrets";
import { usePath } from "./router";
import { Route } from "./routes";
import { Signal, useSignal } from "./signal";
import { acls, base, label, stored } from "./site";

const keptTheme = stored("localStorage", "theme");
const theme = new Signal(keptTheme.read());
const applyTheme = () => (document.documentElement.style.colorScheme = theme.value);
applyTheme();
theme.listen(() => {
  keptTheme.write(theme.value);
  applyTheme();
});

function Settings() {
  const { self } = useSignal(session);
  const regions = useLive<string[]>("/v1/regions", { poll: 60_000 }).data ?? [];
  return (
    <div class="settings">
      {regions.length > 1 && (
        <select
          aria-label="Region"
          value={region}
          onChange={(e) => location.assign(base.href + api`?region=${e.currentTarget.value}`)}
        >
          <option value="">This region</option>
          {regions.map((name) => (
            <option value={name}>{name}</option>
          ))}
        </select>
      )}
      <select aria-label="Theme" value={useSignal(theme)} onChange={(e) => theme.set(e.currentTarget.value)}>
        <option value="">Auto</option>
        <option value="light">Light</option>
        <option value="dark">Dark</option>
      </select>
      {acls && <a href="settings/tokens">{self ? self.Name || "Signed in" : "Sign in"}</a>}
    </div>
  );
}

function ConnectionBanner() {
  const lost = useSignal(connection) === "lost";
  const answers = useSignal(reachable);
  if (!lost) return null;
  return (
    <div class={`notice ${answers ? "warn" : "bad"}`} role="alert">
      {answers ? (
        <>
          <strong>Live updates are interrupted.</strong> The page refreshes every few seconds. If this lasts, check that
          your proxy passes WebSockets.
        </>
      ) : (
        <>
          <strong>The connection to the agent is lost.</strong> What you see may be out of date. Reconnecting…
        </>
      )}
    </div>
  );
}

export function App() {
  const path = usePath();
  const section = path[0] === "allocations" || path[0] === "deploy" ? "jobs" : (path[0] ?? "");
  const { problem } = useSignal(session);
  const signedIn = !!useSignal(token);
  const rights = useRights();
  const powerless = rights.known && !rights.anywhere("list-jobs", "read-job") && !rights.has("node:read");
  const hasLapsed = !!useSignal(lapsed);
  const mustSignIn = acls && !signedIn && section !== "settings" && (!!problem || powerless || hasLapsed);
  const userNumber = useSignal(user);
  const main = useRef<HTMLElement>(null);
  const page = path.slice(0, 2).join("/");
  const first = useRef(page);
  useEffect(() => {
    if (first.current !== page) main.current?.focus({ preventScroll: true });
    first.current = page;
  }, [page]);
  return (
    <>
      <button class="skip" onClick={() => main.current?.focus()}>
        Skip to content
      </button>
      <aside>
        <a class="brand" href="./">
          <img src={logo} alt="" width={28} height={28} />
          Steppe
        </a>
        {label.text && (
          <span class="label" style={{ backgroundColor: label.background, color: label.color }}>
            {label.text}
          </span>
        )}
        <Menu section={section} />
        <Settings />
      </aside>
      <main ref={main} tabIndex={-1}>
        <ConnectionBanner />
        {mustSignIn && <SignIn />}
        {/* Hidden, not removed: what was typed outlasts an expired token. */}
        <div hidden={mustSignIn || (hasLapsed && section !== "settings")}>
          {!hasLapsed && <NewSecrets />}
          {!hasLapsed && <NewJoinTokens />}
          <Route key={`${userNumber} ${page}`} path={path} />
        </div>
      </main>
      <Overlays />
    </>
  );
}
