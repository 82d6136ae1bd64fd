import type { ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import type { Live } from "../api/live";
import { duration, milliseconds } from "../format";
import { type Tone, toneOf } from "../model/status";
import { useParameter } from "../router";
import { Signal, useSignal } from "../signal";
import { label } from "../site";

export interface Children {
  children?: ComponentChildren;
}

interface PageProps extends Children {
  title: string;
  /** The pages above this one: text and link. */
  above?: [string, string][];
  status?: string;
  actions?: ComponentChildren;
}

export function Page({ title, above, status, actions, children }: PageProps) {
  useEffect(() => {
    document.title = `${title} · ${label.text || "Steppe"}`;
  }, [title]);
  return (
    <>
      <header class="page">
        <div>
          {above && (
            <nav class="crumbs" aria-label="Breadcrumb">
              {above.map(([text, link]) => (
                <a href={link}>{text}</a>
              ))}
            </nav>
          )}
          <div class="row">
            <h1>{title}</h1>
            {status && <Status of={status} />}
          </div>
        </div>
        <div class="row">{actions}</div>
      </header>
      {children}
    </>
  );
}

export function Card({ title, actions, children }: Children & { title?: string; actions?: ComponentChildren }) {
  return (
    <section class="card">
      {title && (
        <header>
          <h2>{title}</h2>
          <div class="row">{actions}</div>
        </header>
      )}
      {children}
    </section>
  );
}

export const Status = ({ of }: { of: string }) => <span class={`status ${toneOf(of)}`}>{of}</span>;
export const Notice = ({ tone, children }: Children & { tone: Tone }) => <div class={`notice ${tone}`}>{children}</div>;

export const Empty = ({ title, children }: Children & { title: string }) => (
  <div class="empty">
    <strong>{title}</strong>
    <p>{children}</p>
  </div>
);

/** Shows what was read, or why there is nothing to show. `what` completes "You may not read …". */
export function Loaded<T>({
  live,
  what,
  children,
}: {
  live: Live<T>;
  what: string;
  children: (data: T) => ComponentChildren;
}) {
  const { data, error } = live;
  if (data !== undefined) {
    return (
      <>
        {!!error?.status && <Notice tone="warn">This may be out of date: {error.message}</Notice>}
        {children(data)}
      </>
    );
  }
  if (!error) return <p class="empty loading">Loading…</p>;
  if (error.status === 403) {
    return (
      <Empty title={`You may not read ${what}`}>
        <a href="settings/tokens">Sign in</a> with a token that has the right.
      </Empty>
    );
  }
  if (error.status === 404)
    return <Empty title={`Cannot find ${what}`}>It may have been removed or garbage collected.</Empty>;
  return <Empty title={`Cannot read ${what}`}>{error.message.replace(/\.$/, "")}. This page keeps trying.</Empty>;
}

/** Entries without a value are left out. */
export function Facts({ of }: { of: Record<string, ComponentChildren> }) {
  const shown = Object.entries(of).filter(([, value]) => value || value === 0);
  return (
    <dl class="facts">
      {shown.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

export function Pairs({ of }: { of: Record<string, string> | null | undefined }) {
  const pairs = Object.entries(of ?? {}).sort(([a], [b]) => a.localeCompare(b));
  return (
    <dl class="pairs">
      {pairs.map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

/** The first tab is the page itself; the others are its path with the tab's name in lower case. */
export function Tabs({ at, names, current }: { at: string; names: string[]; current: string }) {
  return (
    <nav class="tabs" aria-label="Sections">
      {names.map((name, i) => {
        const own = i === 0 ? "" : name.toLowerCase();
        return (
          <a href={own ? `${at}/${own}` : at} aria-current={own === current ? "page" : undefined}>
            {name}
          </a>
        );
      })}
    </nav>
  );
}

const clock = new Signal(0);
setInterval(() => clock.set(Date.now()), 5000);

export function Ago({ time }: { time: number | string | null | undefined }) {
  useSignal(clock);
  const at = milliseconds(time);
  if (!at) return <span class="dim">–</span>;
  const seconds = (Date.now() - at) / 1000;
  const text = Math.abs(seconds) < 5 ? "now" : seconds > 0 ? `${duration(seconds)} ago` : `in ${duration(-seconds)}`;
  const exact = new Date(at).toISOString();
  return (
    <time dateTime={exact} title={exact}>
      {text}
    </time>
  );
}

/** A bar of coloured shares of `total`. The text beside it must say the same. */
export function Bar({ total, parts }: { total: number; parts: [Tone, number][] }) {
  return (
    <span class="bar" aria-hidden="true">
      {parts.map(([tone, value]) => (
        <i class={tone} style={{ width: `${(100 * value) / (total || 1)}%` }} />
      ))}
    </span>
  );
}

export function Search({ name = "search", label }: { name?: string; label: string }) {
  const [value, set] = useParameter(name);
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      value={value}
      onInput={(e) => set(e.currentTarget.value)}
    />
  );
}

/** A choice that is kept in the address. With `all`, that is the text of choosing none; otherwise the first is the default. */
export function Choice({
  name,
  label,
  all,
  options,
}: {
  name: string;
  label: string;
  all?: string;
  options: string[];
}) {
  const [value, set] = useParameter(name, all ? "" : options[0]);
  const offered = value && !options.includes(value) ? [...options, value] : options;
  return (
    <select aria-label={label} value={value} onChange={(e) => set(e.currentTarget.value)}>
      {all && <option value="">{all}</option>}
      {offered.map((option) => (
        <option key={option} value={option}>
          {option}
        </option>
      ))}
    </select>
  );
}

export const Text = ({ label, children }: Children & { label: string }) => (
  <pre class="text" tabIndex={0} role="region" aria-label={label}>
    {children}
  </pre>
);

export const Digest = ({ of }: { of: string }) => (
  <span class="id" title={of}>
    {of.slice(0, "sha256:".length + 12)}
  </span>
);
