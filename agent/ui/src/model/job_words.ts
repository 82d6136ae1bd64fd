// Puts the API's diff of a job into the words of its file. tests/job_words.js compares them with the parser's table.
import type { Diff } from "../api/types";

/** All other names are the API's in snake case. */
const WORDS = new Map(
  Object.entries({
    Audience: "aud",
    ConsulConnect: "connect",
    ConsulUpstreams: "upstreams",
    DestPath: "destination",
    DiskMB: "disk",
    "Dynamic Port": "port",
    EmbeddedTmpl: "data",
    Envvars: "env",
    ErrMissingKey: "error_on_missing_key",
    ExcludeOutboundCIDRs: "exclude_outbound_cidrs",
    ExcludeUIDs: "exclude_uids",
    GetterHeaders: "headers",
    GetterInsecure: "insecure",
    GetterMode: "mode",
    GetterOptions: "options",
    GetterSource: "source",
    LeftDelim: "left_delimiter",
    Listeners: "listener",
    LogConfig: "logs",
    LTarget: "attribute",
    MaxFileSizeMB: "max_file_size",
    MBits: "mbits",
    MemoryMaxMB: "memory_max",
    MemoryMB: "memory",
    Operand: "operator",
    ParameterizedJob: "parameterized",
    PortLabel: "port",
    RelativeDest: "destination",
    ReschedulePolicy: "reschedule",
    RestartPolicy: "restart",
    RightDelim: "right_delimiter",
    RTarget: "value",
    ScalingPolicy: "scaling",
    SecretsMB: "secrets",
    SELinuxLabel: "selinux_label",
    SizeMB: "size",
    SourcePath: "source",
    Spec: "cron",
    Specs: "crons",
    SpreadTarget: "target",
    "Static Port": "port",
    TaskCSIPluginConfig: "csi_plugin",
    TaskName: "task",
  }),
);

/** The field that the file has as the block's label. */
const LABELS: Record<string, string> = {
  action: "Name",
  device: "Name",
  port: "Label",
  region: "Name",
  secret: "Name",
  target: "Value",
  volume: "Name",
};
/** The keys of these blocks are the user's or the driver's. */
const VERBATIM = ["config", "policy"];
const DURATIONS =
  /(^|_)(deadline|time|timeout|delay|interval|stagger|splay|ttl|grace|after|duration|client_disconnect)$/;

export function wordOf(name: string, block: string): string {
  if (block === "port" && name === "Value") return "static";
  return WORDS.get(name) ?? name.replace(/([a-z\d])(?=[A-Z])|([A-Z])(?=[A-Z][a-z])/g, "$&_").toLowerCase();
}

export const isDuration = (word: string, block: string) => block === "wait" || DURATIONS.test(word);

function durationText(nanoseconds: number): string {
  const seconds = nanoseconds / 1e9;
  if (seconds < 1) return seconds ? `${nanoseconds / 1e6}ms` : "0s";

  const parts = { h: Math.floor(seconds / 3600), m: Math.floor(seconds / 60) % 60, s: (nanoseconds % 6e10) / 1e9 };
  return Object.entries(parts)
    .map(([unit, count]) => (count ? count + unit : ""))
    .join("");
}

export interface Line {
  type: string;
  depth: number;
  text: string;
  note: string;
}
type Field = NonNullable<Diff["Fields"]>[number];

function assignment({ Type, Name, Old, New }: Field, block: string): string {
  const [, name = Name, key] = /^(\w+)\[(.*)\]$/s.exec(Name) ?? [];
  const isVerbatim = VERBATIM.includes(block);
  const word = isVerbatim ? Name : wordOf(name, block) + (key === undefined ? "" : `.${key}`);

  const shown = (value: string) => {
    if (key !== undefined || !/^(0|-?[1-9]\d*|true|false)$/.test(value)) return JSON.stringify(value);
    return !isVerbatim && isDuration(word, block) ? `"${durationText(Number(value))}"` : value;
  };
  return `${word} = ${Type === "Edited" ? `${shown(Old)} → ${shown(New)}` : shown(Type === "Added" ? New : Old)}`;
}

/** Whether no file has it. */
function isImplied({ Type, Name, Old, New }: Field, block: string): boolean {
  if (Type === "Edited" || VERBATIM.includes(block)) return false;
  return ["Stop=false", "Dispatched=false", "Value=0", "To=0", "SpecType=cron"].includes(`${Name}=${Old}${New}`);
}

function fieldText(diff: Diff, name?: string): string {
  const field = diff.Fields?.find((one) => one.Name === name);
  return field?.New || field?.Old || "";
}

/** The API has a list, such as `tags`, as an object whose fields all have its name. */
function listLines(list: Diff, word: string, depth: number): Line[] {
  const side = (which: "Old" | "New") =>
    `[${(list.Fields ?? []).flatMap((one) => (one[which] ? JSON.stringify(one[which]) : [])).join(", ")}]`;
  const value =
    list.Type === "Edited" ? `${side("Old")} → ${side("New")}` : side(list.Type === "Added" ? "New" : "Old");
  return [{ type: list.Type, depth, text: `${word} = ${value}`, note: word === "args" ? "not in their order" : "" }];
}

function blockLines(diff: Diff, block: string, label: string, depth: number): Line[] {
  if (diff.Type === "None") return [];
  if (diff.Fields?.length && diff.Fields.every((one) => one.Name === diff.Name)) return listLines(diff, block, depth);

  // A service, a check and a template have no label, so a comment says which one has changed.
  const which =
    diff.Type === "Edited" && !VERBATIM.includes(block) && (fieldText(diff, "Name") || fieldText(diff, "DestPath"));
  const text = label ? `${block} ${JSON.stringify(label)}` : which ? `${block} # ${which}` : block;
  const type = diff.Type === "Edited" ? "None" : diff.Type;
  return [{ type, depth, text, note: (diff.Annotations ?? []).join(", ") }, ...linesOf(diff, block, depth + 1)];
}

export function linesOf(diff: Diff, block = "job", depth = 0): Line[] {
  const fields = (diff.Fields ?? [])
    .filter((one) => one.Type !== "None" && one.Name !== LABELS[block] && !isImplied(one, block))
    .map((one) => ({ type: one.Type, depth, text: assignment(one, block), note: (one.Annotations ?? []).join(", ") }));

  const objects = (diff.Objects ?? []).flatMap((one) => {
    const word = wordOf(one.Name ?? "", block);
    return blockLines(one, word, fieldText(one, LABELS[word]), depth);
  });
  const groups = (diff.TaskGroups ?? []).flatMap((one) => blockLines(one, "group", one.Name ?? "", depth));
  const tasks = (diff.Tasks ?? []).flatMap((one) => blockLines(one, "task", one.Name ?? "", depth));
  return [...fields, ...objects, ...groups, ...tasks];
}
