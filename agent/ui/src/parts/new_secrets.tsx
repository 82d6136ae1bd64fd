// Secrets that the servers show once. Each stays above every page until its user says that it is saved.
import { save } from "../api/http";
import { user } from "../api/session";
import { Signal, useSignal } from "../signal";
import { Action } from "./action";
import { Card, Text } from "./basics";

interface NewSecret {
  title: string;
  text: string;
  fileName: string;
  secret: string;
}

const unsaved = new Signal<NewSecret[]>([]);
user.listen(() => unsaved.set([]));
addEventListener("beforeunload", (event) => unsaved.value.length > 0 && event.preventDefault());

export function showUntilSaved(secret: NewSecret) {
  unsaved.set([...unsaved.value, secret]);
  scrollTo(0, 0);
}

function OneSecret({ of }: { of: NewSecret }) {
  const { title, text, fileName, secret } = of;
  const actions = (
    <>
      <Action label="Copy" run={async () => navigator.clipboard.writeText(secret)} done="The secret was copied." />
      <Action label="Download" run={async () => save(fileName, [`${secret}\n`])} />
      <button class="primary" onClick={() => unsaved.set(unsaved.value.filter((one) => one !== of))}>
        I have saved it
      </button>
    </>
  );
  return (
    <Card title={title} actions={actions}>
      <p>{text}</p>
      <Text label="Secret">{secret}</Text>
    </Card>
  );
}

export const NewSecrets = () => (
  <>
    {useSignal(unsaved).map((one) => (
      <OneSecret key={one.secret} of={one} />
    ))}
  </>
);
