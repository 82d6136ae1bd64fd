// `job init`: a job file to begin with.
#include <format>

#include "agent/cli/job/commands.h"
#include "init/io/path_file.h"

namespace steppe::cli {

namespace {

constexpr std::string_view kExampleShort = R"hcl(job "example" {
  group "web" {
    network {
      port "http" {}
    }

    task "server" {
      driver = "exec"

      config {
        command = "/bin/sh"
        args    = ["-c", "while :; do echo \"$NOMAD_ALLOC_ID listens on $NOMAD_PORT_http\"; sleep 10; done"]
      }

      resources {
        cpu    = 100
        memory = 64
      }
    }
  }
}
)hcl";

constexpr std::string_view kExampleName = "example.nomad.hcl";
constexpr std::string_view kExample = R"hcl(# A service of one task that runs on any node with the exec driver. Try it:
#
#   steppe job run example.nomad.hcl
#   steppe job status example
#   steppe alloc logs -job example

job "example" {
  # "service" tasks are kept running; "batch" ones run to completion.
  type = "service"

  # Which datacenters may take it. The default, ["*"], is all of them.
  datacenters = ["*"]

  group "web" {
    count = 1

    # The group's ports. One without `static` is chosen by the scheduler.
    network {
      port "http" {}
    }

    # How often a task that fails is started again before the allocation is given up.
    restart {
      attempts = 2
      interval = "30m"
      delay    = "15s"
      mode     = "fail"
    }

    task "server" {
      # A read-only root, its own namespaces, no privileges, resource limits.
      driver = "exec"

      config {
        command = "/bin/sh"
        args    = ["-c", "while :; do echo \"$NOMAD_ALLOC_ID listens on $NOMAD_PORT_http: $GREETING\"; sleep 10; done"]
      }

      env {
        GREETING = "hello from ${node.unique.name}"
      }

      # What the scheduler sets aside: MHz and MB.
      resources {
        cpu    = 100
        memory = 64
      }
    }
  }
}
)hcl";

// A service of the mesh, and a task that reaches another one through its sidecar.
constexpr std::string_view kExampleConnect =
    R"hcl(# Two services that talk through Connect sidecars, with mutual TLS. The nodes need busybox, which a
# Steppe machine has. With ACLs: steppe intention create count-dashboard count-api
job "countdash" {
  group "api" {
    network {
      mode = "bridge"
    }

    service {
      name = "count-api"
      port = "9001"

      connect {
        sidecar_service {}
      }
    }

    task "web" {
      driver = "exec"

      config {
        command = "busybox"
        args    = ["sh", "-c", "echo 42 >/local/index.html; exec busybox httpd -f -p 127.0.0.1:9001 -h /local"]
      }
    }
  }

  group "dashboard" {
    network {
      mode = "bridge"
    }

    service {
      name = "count-dashboard"

      connect {
        sidecar_service {
          proxy {
            upstreams {
              destination_name = "count-api"
              local_bind_port  = 8080
            }
          }
        }
      }
    }

    task "dashboard" {
      driver = "exec"

      config {
        command = "busybox"
        args    = ["sh", "-c", "while :; do busybox wget -qO- $COUNTING_SERVICE_URL; sleep 10; done"]
      }

      env {
        COUNTING_SERVICE_URL = "http://${NOMAD_UPSTREAM_ADDR_count_api}"
      }
    }
  }
}
)hcl";

constexpr std::string_view kTemplates = "nomad/job-templates/";  // variables, one a template

io::Task<int> list_templates(Context& context) {
  http::Query query;
  query.add("prefix", std::string(kTemplates));
  const Result<gotemplate::Value> found =
      co_await get_data(context, "/v1/vars", std::move(query), "[*VariableMetadata");
  if (!found.ok()) {
    co_return usage(context, std::format("Error retrieving job templates from the server; unable to read variables at "
                                         "path {}. Error: {}",
                                         kTemplates, found.error().message()));
  }
  if (found->list() == nullptr || found->list()->empty())
    co_return usage(context, "No variables in nomad/job-templates");
  context.ui().line(std::format("Use {} job init -template=<template> with any of the following:", context.program()));
  for (const gotemplate::Value& one : *found->list()) {
    const std::string path = text_in(one, "Path");
    context.ui().line("  " + (path.starts_with(kTemplates) ? path.substr(kTemplates.size()) : path));
  }
  co_return 0;
}

io::Task<Result<std::string>> read_template(Context& context, std::string name) {
  const std::string path = std::format("/v1/var/{}{}", kTemplates, http::percent_encode(name));
  STEPPE_CO_TRY(const gotemplate::Value variable, co_await get_data(context, path, {}, "Variable"));
  const std::string text = text_in(field(variable, "Items"), "template");
  if (text.empty())
    co_return Error(Code::kInvalid, std::format("variable {}{} has no item \"template\"", kTemplates, name));
  co_return text;
}

std::string example(bool connect, bool brief, const std::string& path) {
  std::string text(connect ? kExampleConnect : brief ? kExampleShort : kExample);
  if (const size_t at = text.find(kExampleName); at != std::string::npos) text.replace(at, kExampleName.size(), path);
  return text;
}

}  // namespace

io::Task<int> job_init(Context& context, const Flags& flags) {
  if (flags.words().size() > 1) co_return misused(context, "This command takes either no arguments or one: <filename>");
  if (flags.on("list-templates")) co_return co_await list_templates(context);
  const std::string path = flags.words().empty() ? std::string(kExampleName) : flags.words()[0];
  if (io::kind_of_path(path) != io::PathKind::kMissing)
    co_return usage(context, std::format("Job '{}' already exists", path));
  Result<std::string> text = example(flags.on("connect"), flags.on("short"), path);
  if (flags.given("template")) text = co_await read_template(context, flags.text("template"));
  if (!text.ok()) co_return fail(context, "retrieving variable", text.error());
  const Result<> made = io::create_path(path, *text);
  if (!made.ok()) co_return fail(context, "writing the job file", made.error());
  context.ui().line(std::format("Example job file written to {}", path));
  co_return 0;
}

}  // namespace steppe::cli
