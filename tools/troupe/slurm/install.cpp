// troupe slurm install and uninstall
#include <fmt/core.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <filesystem>
#include <memory>

#include "core/os/process.h"
#include "core/text/strings.h"
#include "runtime/slurm/submitted_script.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/slurm/commands.h"

namespace troupe::tools {
namespace {

namespace fs = std::filesystem;

std::shared_ptr<std::string> add_link_directory(App& app) {
  auto directory = std::make_shared<std::string>();
  app.add_option("DIRECTORY", *directory, "directory of the links")->default_str("~/.local/bin");
  return directory;
}

fs::path link_directory(const std::string& given) {
  if (!given.empty()) return fs::absolute(given);
  if (environment_value("HOME").empty()) throw UsageError("DIRECTORY is required, because HOME is not set");
  return environment_value("HOME") + "/.local/bin";
}

// The link's target may have been removed since.
bool is_link_to_troupe(const fs::path& link) {
  return fs::is_symlink(link) && fs::read_symlink(link).filename() == fs::path(own_executable()).filename();
}

int install_links(const fs::path& directory) {
  for (const char* name : slurm::kCommands) {
    if (fs::exists(fs::symlink_status(directory / name)) && !is_link_to_troupe(directory / name))
      throw Failed(fmt::format("{} exists and is not Troupe's; choose another directory",
                               (directory / name).string()));
  }
  fs::create_directories(directory);
  for (const char* name : slurm::kCommands) {
    fs::remove(directory / name);
    fs::create_symlink(own_executable(), directory / name);
  }
  fmt::print("installed {} in {}\n", fmt::join(slurm::kCommands, ", "), directory.string());
  auto is_that_directory = [&](const std::string& entry) {
    std::error_code missing;
    return fs::equivalent(entry, directory, missing);
  };
  if (std::ranges::none_of(text::split(environment_value("PATH"), ':'), is_that_directory))
    fmt::print(stderr, "note: add {} to PATH to use them\n", directory.string());
  if (std::optional<std::string> real = slurm_commands::find_real_command("sbatch"))
    fmt::print(stderr,
               "note: Slurm is installed as {}, and keeps receiving these commands; to address Troupe "
               "instead, put {} "
               "first in PATH and set TROUPE_SLURM=1\n",
               *real, directory.string());
  return kOk;
}

Run add_slurm_install(App& app) {
  set_help(
      app,
      {.notes =
           {"The commands find the cluster as `troupe` does. If PATH has a real Slurm, they run its commands "
            "instead, unless TROUPE_SLURM is 1."},
       .examples = {"troupe slurm install", "troupe slurm install /usr/local/bin"}});
  return [directory = add_link_directory(app)] { return install_links(link_directory(*directory)); };
}

Run add_slurm_uninstall(App& app) {
  set_help(app, {.examples = {"troupe slurm uninstall"}});
  return [given = add_link_directory(app)] {
    fs::path directory = link_directory(*given);
    std::size_t count = 0;
    for (const char* name : slurm::kCommands)
      if (is_link_to_troupe(directory / name) && fs::remove(directory / name)) ++count;
    fmt::print("removed {} from {}\n", text::count_of(count, "link", "links"), directory.string());
    return kOk;
  };
}

}  // namespace

Run add_slurm(App& app) {
  constexpr Command kSubcommands[] = {
      {"install", "create links with the names of Slurm's commands, which act on Troupe", add_slurm_install},
      {"uninstall", "remove those links", add_slurm_uninstall},
  };
  set_help(app, {.examples = {"troupe slurm install"}});
  return add_command_group(app, kSubcommands);
}

}  // namespace troupe::tools
