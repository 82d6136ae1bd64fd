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
