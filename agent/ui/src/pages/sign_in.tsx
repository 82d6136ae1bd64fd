import { token } from "../api/http";
import { useLive } from "../api/live";
import { session, startSingleSignOn } from "../api/session";
import { Action, valuesOf } from "../parts/action";
import { Ago, Card, Empty, Facts, Notice, Page } from "../parts/basics";
import { useSignal } from "../signal";
import { acls } from "../site";

/** What files and web pages put around a token: white space, a byte order mark and quotes. */
const AROUND_TOKEN = /^[\s\u200b"'`“‘]+|[\s\u200b"'`”’]+$/g;

function submit(form: HTMLFormElement) {
  const secret = valuesOf(form)["secret"]?.replace(AROUND_TOKEN, "") ?? "";
  if (/^[!-~]+$/.test(secret)) token.set(secret);
  else session.set({ problem: "That is not a token. Paste its Secret ID." });
  form.reset();
}

export default function SignIn() {
  const { self, problem } = useSignal(session);
  const methods = useLive<{ Name: string; Type: string }[]>(acls ? "/v1/acl/auth-methods" : null).data ?? [];
  if (!acls)
    return (
      <Page title="Sign in">
        <Card>
          <Empty title="ACLs are off">Nobody needs to sign in, and everybody may do everything.</Empty>
        </Card>
      </Page>
    );
  if (self) {
    return (
      <Page title="Your token" actions={<button onClick={() => token.set("")}>Sign out</button>}>
        <Card>
          <Facts
            of={{
              Name: self.Name,
              Type: self.Type,
              Policies: self.Policies?.join(", "),
              Roles: self.Roles?.map((role) => role.Name).join(", "),
              Expires: self.ExpirationTime ? <Ago time={self.ExpirationTime} /> : "never",
              Accessor: <span class="id">{self.AccessorID.slice(0, 8)}</span>,
            }}
          />
        </Card>
      </Page>
    );
  }
  return (
    <div class="narrow">
      <Page title="Sign in">
        {problem && <Notice tone="warn">{problem}</Notice>}
        <Card>
          <form
            onSubmit={(event) => {
              event.preventDefault();
              submit(event.currentTarget);
            }}
          >
            <label class="field">
              <span>Token</span>
              <input name="secret" type="password" autocomplete="off" required />
            </label>
            <div class="row">
              <button class="primary">Sign in</button>
              {methods
                .filter((method) => method.Type === "OIDC")
                .map(({ Name }) => (
                  <Action label={`Continue with ${Name}`} run={() => startSingleSignOn(Name)} />
                ))}
            </div>
          </form>
          <p class="dim">
            On the host where you ran <code>cluster init</code>, <code>sudo steppe context env</code> prints the token.
            A machine's set-up page showed it when it created the cluster. If the token is lost, run{" "}
            <code>sudo steppe cluster admin-token</code> on a server, or type <code>token</code> on its console if it is
            a machine.
          </p>
        </Card>
      </Page>
    </div>
  );
}
