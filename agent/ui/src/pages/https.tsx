// The ingress: its settings, where it runs, and the names that it serves.
import { useNamespaces, useNodes } from "../api/lists";
import { useLive } from "../api/live";
import { useRights } from "../api/session";
import type { Job } from "../api/types";
import { enableIngress, INGRESS, type Ingress } from "../model/ingress";
import { jobPath, stopJob } from "../model/job_actions";
import { Action, type Field, type Values } from "../parts/action";
import { Card, Empty, Facts, Loaded, Notice, Page } from "../parts/basics";
import { RouteTable } from "../parts/ingress_routes";
import { jobLink } from "../router";

function fieldsFor(job: Job | undefined, nodes: string[]): Field[] {
  const when = ({ more }: Values) => more === "on";
  const fields: Field[] = [
    { name: "email", label: "E-mail address", hint: "Optional. The certificate authority may write to it." },
    {
      name: "node",
      label: "Node",
      options: [...new Set([job?.Meta?.node ?? "", "", ...nodes])],
      hint: "Optional. It is preferred for the first start; after that the ingress stays with its certificates.",
    },
    {
      name: "floating_address",
      label: "Floating address",
      hint: "Optional. With a declared one, the ingress moves by itself.",
    },
    { name: "more", label: "Use another certificate authority or image", type: "checkbox" },
    { name: "acme_directory", label: "ACME directory", hint: "A URL. Leave it empty for Let's Encrypt.", when },
    { name: "acme_ca", label: "Root certificate of that URL", type: "lines", hint: "PEM, if it is private.", when },
    { name: "image", label: "Image of Caddy", hint: "Leave it empty for the default.", when },
    {
      name: "rotate_root",
      label: "Replace a root certificate that Caddy has made",
      type: "checkbox",
      when: () => !!job && !job.Meta?.rotate_root,
    },
    { name: "replace", label: "Drop changes that were made to the job file", type: "checkbox", when: () => !!job },
  ];
  return fields.map((field) => ({ ...field, value: job?.Meta?.[field.name] }));
}

function Configure({ label }: { label: string }) {
  const allowed = useRights().has("management");
  const nodes = useNodes().data?.map((node) => node.Name);
  const spaces = useNamespaces().data;
  const mayExist = allowed && spaces?.some((space) => space.Name === INGRESS.Namespace);
  const job = useLive<Job>(mayExist ? jobPath(INGRESS) : null);

  // A dialog that opened earlier would offer empty fields, which reset the settings.
  if (allowed && (!nodes || !spaces || (mayExist && !job.data && job.error?.status !== 404))) return null;
  return (
    <Action
      label={label}
      kind="primary"
      allowed={allowed}
      ask="Settings of the ingress"
      text={job.data && !job.data.Stop && "A change interrupts all names for a few seconds."}
      fields={fieldsFor(job.data, nodes?.sort() ?? [])}
      run={(values) =>
        enableIngress(values, { nodes: nodes?.length ?? 0, replace: values.replace === "on", read: job.data })
      }
    />
  );
}

function Enabled({ ingress }: { ingress: Ingress }) {
  const job = <a href={jobLink(INGRESS.ID, INGRESS.Namespace)}>{INGRESS.ID}</a>;
  const actions = (
    <>
      <Configure label="Change" />
      <Action
        label="Disable"
        kind="danger"
        allowed={useRights(INGRESS.Namespace).has("submit-job")}
        ask="Stop serving all names?"
        text="The certificates stay on their node. The settings are lost when the stopped job is collected."
        run={() => stopJob(INGRESS)}
      />
    </>
  );
  return (
    <>
      <Card title="Ingress" actions={actions}>
        {ingress.NodeName ? (
          <Facts of={{ "Point your names to": ingress.Address, Node: ingress.NodeName, Job: job }} />
        ) : (
          <Notice tone="warn">The ingress is enabled, but does not run. The job {job} shows why.</Notice>
        )}
      </Card>
      <Card title="Names">
        <RouteTable of={ingress} />
      </Card>
    </>
  );
}

export default function Https() {
  const disabled = (
    <Empty title="The ingress is not enabled">
      It serves HTTPS on one node, with certificates from Let's Encrypt. <Configure label="Enable" />
    </Empty>
  );
  return (
    <Page title="HTTPS">
      <Loaded live={useLive<Ingress>("/v1/ingress?namespace=*", { poll: 2000 })} what="the ingress">
        {(ingress) => (ingress.Enabled ? <Enabled ingress={ingress} /> : disabled)}
      </Loaded>
    </Page>
  );
}
