import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { useParameter } from "../router";

export interface Column<T> {
  name: string;
  cell: (row: T) => ComponentChildren;
  sort?: (row: T) => string | number;
  /** Left out on narrow screens. */
  wide?: boolean;
}

export interface Selection {
  keys: ReadonlySet<string>;
  set: (keys: ReadonlySet<string>) => void;
}
export function useSelection(): Selection {
  const [keys, set] = useState<ReadonlySet<string>>(new Set());
  return { keys, set };
}

interface Props<T> {
  label: string;
  rows: T[];
  columns: Column<T>[];
  rowKey: (row: T) => string;
  /** What stands in for a table without rows. */
  empty: ComponentChildren;
  /** The column to sort by at first; "-" before its name reverses the order. */
  order?: string;
  selection?: Selection;
  /** Is told the keys of the rows on the present page, joined by commas. */
  onShow?: (keys: string) => void;
}

const PAGE = 50;
const collator = new Intl.Collator("en", { numeric: true });

function sorted<T>(rows: T[], columns: Column<T>[], order: string): T[] {
  const value = columns.find((column) => column.name === order.replace(/^-/, ""))?.sort;
  if (!value) return rows;
  const sign = order.startsWith("-") ? -1 : 1;
  return rows
    .map((row) => [value(row), row] as const)
    .sort(([a], [b]) => sign * (typeof a === "number" ? a - Number(b) : collator.compare(a, String(b))))
    .map(([, row]) => row);
}

/** A page has one table with sortable columns at most, because they share the parameter "sort". */
export function Table<T>({ label, rows, columns, rowKey, empty, order: first = "", selection, onShow }: Props<T>) {
  const [order, setOrder] = useParameter("sort", first);
  const [wanted, setPage] = useState(0);
  const page = Math.min(wanted, Math.floor((rows.length - 1) / PAGE));
  const shown = sorted(rows, columns, order).slice(page * PAGE, (page + 1) * PAGE);
  const shownKeys = shown.map(rowKey).join();
  useEffect(() => onShow?.(shownKeys), [onShow, shownKeys]);
  if (rows.length === 0) return <>{empty}</>;

  const checkbox = (name: string, keys: string[]) => {
    const checked = keys.every((key) => selection?.keys.has(key));
    const toggle = () => {
      const next = new Set(selection?.keys);
      for (const key of keys) next[checked ? "delete" : "add"](key);
      selection?.set(next);
    };
    return <input type="checkbox" aria-label={`Select ${name}`} checked={checked} onChange={toggle} />;
  };
  const heading = ({ name, sort, wide }: Column<T>) => (
    <th
      class={wide ? "wide" : undefined}
      aria-sort={order === name ? "ascending" : order === `-${name}` ? "descending" : undefined}
    >
      {sort ? (
        <button onClick={() => setOrder(order === name ? `-${name}` : name)}>{name}</button>
      ) : name === "Actions" ? (
        <span class="unseen">{name}</span>
      ) : (
        name
      )}
    </th>
  );
  return (
    <>
      <div class="scroll" tabIndex={0} role="region" aria-label={label}>
        <table>
          <thead>
            <tr>
              {selection && <th class="select">{checkbox("all", rows.map(rowKey))}</th>}
              {columns.map(heading)}
            </tr>
          </thead>
          <tbody>
            {shown.map((row) => (
              <tr key={rowKey(row)}>
                {selection && <td class="select">{checkbox(rowKey(row), [rowKey(row)])}</td>}
                {columns.map(({ name, cell, wide }) => (
                  <td class={wide ? "wide" : name === "Actions" ? "actions" : undefined}>{cell(row)}</td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
      {rows.length > PAGE && (
        <div class="row pager">
          <span class="dim">
            {page * PAGE + 1}–{page * PAGE + shown.length} of {rows.length}
          </span>
          <button disabled={page === 0} onClick={() => setPage(page - 1)}>
            Previous
          </button>
          <button disabled={(page + 1) * PAGE >= rows.length} onClick={() => setPage(page + 1)}>
            Next
          </button>
        </div>
      )}
    </>
  );
}
