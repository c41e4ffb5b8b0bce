// troupe files list|fetch
#include <fmt/core.h>

#include <algorithm>
#include <filesystem>

#include "core/control/directory_transfer.h"
#include "tools/client/table.h"
#include "tools/client/views.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"

namespace troupe::tools {
namespace {

struct FilesOptions {
  std::optional<std::string> head;
  std::string name, destination;
  bool json = false;
};

using KeptFiles = capnp::Response<wire::Admin::KeptFilesResults>;

void require_complete(const KeptFiles& answer) {
  std::string problems;
  for (auto problem : answer.getProblems())
    problems += (problems.empty() ? "" : "; ") + one_line(problem.cStr());
  if (!problems.empty()) throw Failed("cannot list the files of " + problems);
}

int list_kept_files(const FilesOptions& options) {
  HeadClient client(options.head);
  auto rows = nlohmann::json::array();
  Table table({"NAME", "MACHINE", "PATH"});
  KeptFiles answer = client.wait(client.admin().keptFilesRequest().send());
  for (const KeptDirectory& one : read_kept_directories(answer.getDirectories())) {
    rows.push_back({{"name", one.name}, {"node", one.node}, {"path", one.path}});
    table.add({one.name, one.node.empty() ? "head" : one.node, one.path});
  }
  if (options.json)
    print_json(rows);
  else
    fmt::print("{}", table.text());
  require_complete(answer);
  return kOk;
}

int fetch_kept_files(const FilesOptions& options) {
  constexpr auto kNoLimit = 365 * kj::DAYS;  // A lost connection ends the transfer.
  const std::string destination = options.destination.empty() ? options.name : options.destination;
  if (std::error_code missing; !std::filesystem::is_empty(destination, missing) && !missing)
    throw Failed(fmt::format("DIRECTORY must be new or empty, and {} is not", destination));
  HeadClient client(options.head);
  KeptFiles answer = client.wait(client.admin().keptFilesRequest().send());
  std::vector<KeptDirectory> kept = read_kept_directories(answer.getDirectories());
  auto found =
      std::find_if(kept.begin(), kept.end(), [&](const auto& one) { return one.name == options.name; });
  if (found == kept.end()) {
    require_complete(answer);
    throw Failed(
        fmt::format("neither the head nor a running node has kept files named {}; see `troupe files list`",
                    one_line(options.name)));
  }
  auto thread = std::make_shared<Background>();
  client.wait(receive_directory(thread, found->source, destination).then([] { return true; }), kNoLimit);
  fmt::print("copied {} to {}\n", one_line(options.name), destination);
  return kOk;
}

Run add_files_list(App& app) {
  auto options = std::make_shared<FilesOptions>();
  add_head_option(app, options->head);
  app.add_flag("--json", options->json, "print JSON");
  set_help(app,
           {.notes = {"Troupe never deletes kept files. Remove a directory at its path to free the space."},
            .examples = {"troupe files list"}});
  return [options] { return list_kept_files(*options); };
}

Run add_files_fetch(App& app) {
  auto options = std::make_shared<FilesOptions>();
  app.add_option("NAME", options->name, "name that `troupe files list` or the job's log shows")->required();
  app.add_option("DIRECTORY", options->destination, "new directory for the files; the default is NAME");
  add_head_option(app, options->head);
  set_help(app, {.examples = {"troupe files fetch job-12-Xq3b7A results"}});
  return [options] { return fetch_kept_files(*options); };
}

}  // namespace

Run add_files(App& app) {
  constexpr Command kCommands[] = {
      {"list", "list your kept directories on the head and on all nodes", add_files_list},
      {"fetch", "copy a kept directory to this machine", add_files_fetch},
  };
  set_help(app, {.examples = {"troupe files list", "troupe files fetch job-12-Xq3b7A results"}});
  return add_command_group(app, kCommands);
}

}  // namespace troupe::tools
