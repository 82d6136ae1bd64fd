import { api } from "../api/http";
import { useLive } from "../api/live";
import type { Allocation } from "../api/types";
import { plural } from "../format";

/** Each allocation costs a request. */
const MOST_ASKED = 3;

export const hostAndPort = (host: string, port: number) =>
  (host.includes(":") ? `[${host}]` : host) + (port ? `:${port}` : "");

/** A job chooses the address, so anything but a plain host stays text. */
export function Address({ host, port, secure }: { host: string; port: number; secure?: boolean }) {
  const address = hostAndPort(host, port);
  if (!port || !/^[\w.:-]+$/.test(host)) return <span class="id">{address}</span>;

  return (
    <a class="id" href={`${secure || port === 443 ? "https" : "http"}://${address}/`} target="_blank" rel="noreferrer">
      {address}
    </a>
  );
}

function Ports({ ID, Namespace }: Allocation) {
  const alloc = useLive<Allocation>(api`/v1/allocation/${ID}?namespace=${Namespace}`).data;
  return (
    <>
      {alloc?.AllocatedResources?.Shared.Ports?.map(({ Label, HostIP, Value }) => (
        <span key={Label}>
          {Label} <Address host={HostIP} port={Value} secure={Label === "https"} />
        </span>
      ))}
    </>
  );
}

/** `allocs` are those that run and have ports. */
export const Addresses = ({ allocs }: { allocs: Allocation[] }) => (
  <p class="row addresses">
    <strong>Addresses</strong>
    {allocs.slice(0, MOST_ASKED).map((alloc) => (
      <Ports key={alloc.ID} {...alloc} />
    ))}
    {allocs.length > MOST_ASKED && (
      <span class="dim">and those of {plural(allocs.length - MOST_ASKED, "more allocation")}</span>
    )}
  </p>
);
