// What the owner of an application asks first.
import { Fragment } from "preact";
import { api } from "../api/http";
import { type JobOverview, useJobOverview } from "../api/overview";
import { useRights } from "../api/session";
import type { Job } from "../api/types";
import { nodeLink, variableLink } from "../router";
import { Address } from "./addresses";
import { Ago, Card, type Children, Status } from "./basics";

const Line = ({ name, children }: Children & { name: string }) => (
  <div>
    <dt>{name}</dt>
    <dd>{children}</dd>
  </div>
);

/** A name has its Host only while the ingress serves it. */
function AddressLink({ Kind, Address: text, Label, Host, Port }: JobOverview["Addresses"][number]) {
  if (Kind === "port") return <Address host={Host} port={Port} secure={/(^| )https$/.test(Label)} />;
  if (Kind !== "https" || !Host) return <span class="id">{text}</span>;
  return (
    <a class="id" href={text} target="_blank" rel="noreferrer">
      {text}
    </a>
  );
}

const Addresses = ({ of }: { of: JobOverview }) => (
  <div class="addresses">
    {of.Addresses.map((one) => (
      <div key={one.Address}>
        <AddressLink {...one} />{" "}
        <small>
          {[
            one.Kind === "floating" ? "floating" : one.Label,
            one.Problem.replace(/`steppe ingress enable.*?`/, "the ingress is enabled").replaceAll("`", '"'),
          ]
            .filter(Boolean)
            .join("; ")}
        </small>
      </div>
    ))}
    {of.MoreAddresses > 0 && <span class="dim">and {of.MoreAddresses} more</span>}
    {of.Addresses.length === 0 && <span class="dim">none</span>}
  </div>
);

function Data({ job, of }: { job: Job; of: JobOverview }) {
  const rights = useRights();
  const backups = of.HasBackups ? (
    <a href={api`backups?job=${job.ID}&namespace=${job.Namespace}`}>Show backups</a>
  ) : (
    rights.has("operator:read") && <a href="backups">Backup settings</a>
  );

  return (
    <>
      {of.Data.map((one) => (
        <Fragment key={one.Name + one.Place}>
          <Line name="Data">
            {of.Data.length > 1 && `${one.Name}: `}
            {one.NodeID && rights.has("node:read") ? <a href={nodeLink(one.NodeID)}>{one.Place}</a> : one.Place}
          </Line>
          <Line name="At risk">{one.Loss === null ? <strong>{one.AtRisk}</strong> : one.AtRisk}</Line>
          <Line name="Backup">
            <span>{one.Backup}</span> {backups}
          </Line>
        </Fragment>
      ))}
      {of.MoreData > 0 && <Line name="Data">and {of.MoreData} more, at no greater risk</Line>}
      {of.Data.length === 0 && (
        <Line name="Data">
          <span class="dim">none</span> {of.HasBackups && backups}
        </Line>
      )}
    </>
  );
}

const Secrets = ({ of }: { of: JobOverview }) => (
  <Line name="Secrets">
    {of.Secrets.map((one) => (
      <div key={variableLink(one)}>
        <a href={one.Missing ? api`variables/new?path=${one.Path}&namespace=${one.Namespace}` : variableLink(one)}>
          {one.Path}
        </a>{" "}
        {one.Missing && <Status of="missing" />}
      </div>
    ))}
  </Line>
);

export function JobGlance({ job }: { job: Job }) {
  const { data, error } = useJobOverview(job);
  if (error?.status) return <p class="dim">The servers give no overview of this job: {error.message}</p>;
  if (!data) return null;

  const [version] = data.Versions;
  return (
    <Card>
      <dl class="glance">
        <Line name="State">
          <Status of={data.State} /> {data.Detail}
        </Line>
        <Line name="Address">
          <Addresses of={data} />
        </Line>
        {version && (
          <Line name="Version">
            {version.Version}, {version.Origin}, <Ago time={version.SubmitTime} />
          </Line>
        )}
        <Data job={job} of={data} />
        {data.Secrets.length > 0 && <Secrets of={data} />}
      </dl>
    </Card>
  );
}
