// New join tokens, in the three forms that a machine or host takes them. Each stays above every page until it is saved.
import { save } from "../../api/http";
import { user } from "../../api/session";
import { Signal, useSignal } from "../../signal";
import { Action } from "../action";
import { Card, Text } from "../basics";

export interface NewJoinToken {
  ID: string;
  Token: string;
  Description: string;
  Region: string;
}

const unsaved = new Signal<NewJoinToken[]>([]);
user.listen(() => unsaved.set([]));
addEventListener("beforeunload", (event) => unsaved.value.length > 0 && event.preventDefault());

export const showJoinToken = (made: NewJoinToken) => unsaved.set([...unsaved.value, made]);
export const forgetJoinToken = (id: string) => unsaved.set(unsaved.value.filter((one) => one.ID !== id));
export const useNewJoinTokens = () => useSignal(unsaved);

const machineFile = ({ Token, Region }: NewJoinToken) => `version = 1

identity {
  # hostname = "rig-7"
  region = ${JSON.stringify(Region)}
}

join {
  token = "${Token}"
}

# network {
#   wifi "Name of the network" {
#     passphrase = "its passphrase"
#   }
# }
`;

function OneToken({ of }: { of: NewJoinToken }) {
  const actions = (
    <>
      <Action label="Copy" run={async () => navigator.clipboard.writeText(of.Token)} done="The token was copied." />
      <Action label="Download steppe.hcl" run={async () => save("steppe.hcl", [machineFile(of)])} />
      <button class="primary" onClick={() => forgetJoinToken(of.ID)}>
        I have saved it
      </button>
    </>
  );
  return (
    <Card title={`Save the join token ${of.ID}${of.Description && ` (${of.Description})`}`} actions={actions}>
      <Text label="Join token">{of.Token}</Text>
      <ul>
        <li>With a screen: boot from the stick, open the address that it shows, and paste the token.</li>
        <li>
          Without one: save <code>steppe.hcl</code> on the drive STEPPE (STEPPE-ESP for a Raspberry Pi), then boot.
        </li>
        <li>
          On a Linux host: <code>sudo steppe cluster join TOKEN</code>
        </li>
      </ul>
    </Card>
  );
}

export const NewJoinTokens = () => useNewJoinTokens().map((one) => <OneToken key={one.ID} of={one} />);
