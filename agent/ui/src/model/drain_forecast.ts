// What a drain would interrupt or leave behind. The servers judge each node by itself.
import { api } from "../api/http";
import { find, get } from "../api/socket";
import type { Node } from "../api/types";
import type { Consequence } from "../parts/consequences";

interface Warnings {
  DataWarnings?: string[];
  DowntimeWarnings?: string[];
}
interface Effect {
  Kind: string;
  Cause: string;
  Instances: string[];
  ToNode: string;
}

/** Each costs the leader a rehearsal. */
const MOST_NODES_REHEARSED = 20;

async function effectsOfLosing(node: Node): Promise<Effect[]> {
  const path = api`/v1/conditions?namespace=*&without=${node.ID}`;
  return (await get<{ Without?: { Effects: Effect[] } }>(path)).Without?.Effects ?? [];
}

/** `movesData` tells from the dialog's fields whether the volumes are taken along. */
async function forecastOne(node: Node, all: Node[], movesData: Required<Consequence>["when"]): Promise<Consequence[]> {
  const warnings = await find<Warnings>(api`/v1/node/${node.ID}/homes`);
  const effects = all.indexOf(node) < MOST_NODES_REHEARSED ? await effectsOfLosing(node) : [];
  const homeless = effects.filter((one) => one.Kind === "no-room");
  const crowded = effects.filter((one) => one.Kind === "moves" && all.some(({ Name }) => Name === one.ToNode));
  const hasPlace = (warning: string) =>
    !homeless.some(({ Instances }) => Instances.some((name) => warning.startsWith(`${name} `)));

  const on = `On ${node.Name}:`;
  return [
    ...homeless.map(({ Cause }): Consequence => ({
      tone: "bad",
      text: `${on} ${Cause} It stays down until a node has room.`,
    })),
    ...crowded.map(({ Instances }): Consequence => ({
      tone: "warn",
      text: `${on} ${Instances.join(", ")} may find no place, since its best node is drained too.`,
    })),
    ...(warnings?.DataWarnings ?? []).map((text): Consequence => ({
      tone: "bad",
      text: `${on} ${text}.`,
      when: (values) => !movesData(values),
    })),
    ...(warnings?.DowntimeWarnings ?? [])
      .filter(hasPlace)
      .map((text): Consequence => ({ tone: "warn", text: `${on} ${text}.` })),
  ];
}

export async function forecastDrain(nodes: Node[], movesData: Required<Consequence>["when"]): Promise<Consequence[]> {
  const list: Consequence[] = [];
  for (const node of nodes) list.push(...(await forecastOne(node, nodes, movesData)));
  if (nodes.length > MOST_NODES_REHEARSED)
    list.push({
      tone: "warn",
      text: `Places were sought only for the jobs of the first ${MOST_NODES_REHEARSED} nodes.`,
    });
  return list;
}
