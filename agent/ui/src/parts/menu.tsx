import { useEffect, useState } from "preact/hooks";
import { writes } from "../api/http";
import { useNamespaces } from "../api/lists";
import { useRights } from "../api/session";
import { get } from "../api/socket";
import { acls } from "../site";

/** By heading: the first segment of each page's path, and its name. */
const GROUPS = {
  Monitoring: { "": "Overview", health: "Health", logs: "Logs", changes: "Changes" },
  Applications: {
    jobs: "Jobs",
    services: "Services",
    https: "HTTPS",
    content: "Content",
    storage: "Volumes",
    variables: "Variables",
    keys: "Keys",
  },
  Cluster: {
    clients: "Nodes",
    servers: "Servers",
    backups: "Backups",
    namespaces: "Namespaces",
    administration: "Access",
  },
  Machines: { profiles: "Profiles", rollouts: "Rollouts" },
};

const POLL_MS = 30_000;

/** Whether a list has had an entry. It may be long, so it is read only while it is empty. */
function useHasEntries(path: string, allowed: boolean): boolean {
  const [found, setFound] = useState(false);
  useEffect(() => {
    if (found || !allowed) return;

    // After an error the page stays behind "More", until the next read.
    const read = () =>
      void get<unknown[] | null>(path).then(
        (list) => list?.length && setFound(true),
        () => undefined,
      );
    read();
    const timer = setInterval(read, POLL_MS);
    const stop = writes.listen(read);
    return () => {
      clearInterval(timer);
      stop();
    };
  }, [path, allowed, found]);
  return found && allowed;
}

/** The pages of what this cluster does not have. */
function useUnusedPages(): string[] {
  const rights = useRights();
  const machines = useHasEntries("/v1/machines", rights.has("node:read"));
  const images = useHasEntries("/v1/images", !machines && rights.has("node:read"));
  const profiles = useHasEntries("/v1/profiles", !machines && rights.has("operator:read"));
  const keys = useHasEntries("/v1/keys?recurse=true&keys_only=true", rights.anywhere("list-jobs", "read-job"));
  const content = useHasEntries("/v1/content?namespace=*", rights.anywhere("read-job"));
  const namespaces = useNamespaces().data?.some((space) => space.Name !== "default");

  const used = {
    keys,
    namespaces,
    content,
    administration: acls,
    profiles: machines || profiles,
    rollouts: machines || images,
  };
  return Object.entries(used).flatMap(([link, isUsed]) => (isUsed ? [] : [link]));
}

export function Menu({ section }: { section: string }) {
  const [expanded, setExpanded] = useState(false);
  const unused = useUnusedPages().filter((link) => link !== section);
  return (
    <nav aria-label="Main">
      {Object.entries(GROUPS).map(([heading, pages]) => {
        const shown = Object.entries(pages).filter(([link]) => expanded || !unused.includes(link));
        if (shown.length === 0) return null;
        return (
          <div key={heading} role="group" aria-label={heading}>
            <small aria-hidden="true">{heading}</small>
            {shown.map(([link, name]) => (
              <a key={link} href={link || "./"} aria-current={link === section ? "page" : undefined}>
                {name}
              </a>
            ))}
          </div>
        );
      })}
      {unused.length > 0 && (
        <button aria-expanded={expanded} onClick={() => setExpanded(!expanded)}>
          {expanded ? "Less" : "More"}
        </button>
      )}
    </nav>
  );
}
