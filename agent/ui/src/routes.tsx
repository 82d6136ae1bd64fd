// Which page an address shows. The paths of Nomad's UI lead to the nearest page here.
import type { FunctionComponent } from "preact";
import { useErrorBoundary } from "preact/hooks";
import { messageOf } from "./api/http";
import Jobs from "./pages/jobs";
import SignIn from "./pages/sign_in";
import { Empty, Page } from "./parts/basics";
import { lazy } from "./parts/lazy";
import type { PageProps } from "./router";

type Shown = FunctionComponent<PageProps>;

const Overview = lazy<PageProps>(() => import("./pages/overview"));
const RunJob = lazy<PageProps>(() => import("./pages/run_job"));
const Job = lazy<PageProps>(() => import("./pages/job"));
const Allocation = lazy<PageProps>(() => import("./pages/allocation"));
const Nodes = lazy<PageProps>(() => import("./pages/nodes"));
const Node = lazy<PageProps>(() => import("./pages/node"));
const AddMachine = lazy<PageProps>(() => import("./pages/add_machine"));
const EditProfile = lazy<PageProps>(() => import("./pages/edit_profile"));
const Profile = lazy<PageProps>(() => import("./pages/profile"));
const Profiles = lazy<PageProps>(() => import("./pages/profiles"));
const Rollouts = lazy<PageProps>(() => import("./pages/rollouts"));
const PlanRollout = lazy<PageProps>(() => import("./pages/plan_rollout"));
const Rollout = lazy<PageProps>(() => import("./pages/rollout"));
const Variables = lazy<PageProps>(() => import("./pages/variables"));
const Variable = lazy<PageProps>(() => import("./pages/variable"));
const OTHERS = new Map<string, Shown>([
  ["services", lazy(() => import("./pages/services"))],
  ["https", lazy(() => import("./pages/https"))],
  ["deploy", lazy(() => import("./pages/deploy_image"))],
  ["health", lazy(() => import("./pages/health"))],
  ["keys", lazy(() => import("./pages/keys"))],
  ["logs", lazy(() => import("./pages/log_search"))],
  ["changes", lazy(() => import("./pages/changes"))],
  ["storage", lazy(() => import("./pages/volumes"))],
  ["backups", lazy(() => import("./pages/backups"))],
  ["content", lazy(() => import("./pages/content"))],
  ["servers", lazy(() => import("./pages/servers"))],
  ["namespaces", lazy(() => import("./pages/namespaces"))],
  ["administration", lazy(() => import("./pages/access"))],
  ["settings", SignIn],
]);

const NotFound: Shown = () => (
  <Page title="No such page">
    <Empty title="This address leads nowhere">
      Go to the <a href="./">overview</a>.
    </Empty>
  </Page>
);

function pageFor([section = "", id, tab]: string[]): Shown {
  switch (section) {
    case "":
    case "topology":
      return Overview;
    case "jobs":
      return !id ? Jobs : id === "run" || tab === "edit" ? RunJob : Job;
    case "allocations":
      return id ? Allocation : Jobs;
    case "clients":
      return !id || id === "gpus" || id === "power" ? Nodes : id === "add" ? AddMachine : Node;
    case "profiles":
      return id ? Profile : Profiles;
    case "edit-profile":
      return EditProfile;
    case "rollouts":
      return !id ? Rollouts : id === "new" ? PlanRollout : Rollout;
    case "variables":
      return id === "var" || id === "new" ? Variable : Variables;
    default:
      return OTHERS.get(section) ?? NotFound;
  }
}

export function Route({ path }: PageProps) {
  const [error] = useErrorBoundary((thrown) => console.error(thrown));
  if (error)
    return (
      <Page title="This page failed">
        <Empty title={messageOf(error)}>This is a bug in the web UI. The other pages still work.</Empty>
      </Page>
    );
  const Shown = pageFor(path);
  return <Shown path={path.slice(1)} />;
}
