// Commands that have subcommands, as in `troupe sweep run`.
#include <cstdio>
#include <filesystem>
#include <memory>
#include <utility>
#include <vector>

#include "tools/troupe/command.h"

namespace troupe::tools {

Run add_command_group(App& app, std::span<const Command> commands) {
  auto runs = std::make_shared<std::vector<std::pair<App*, Run>>>();
  for (const Command& command : commands) {
    auto* sub = &app.add_subcommand(command.name, command.help);
    runs->emplace_back(sub, command.add(*sub));
  }
  return [runs, &app] {
    try {
      for (const auto& [sub, run] : *runs)
        if (sub->parsed()) return run();
    } catch (const std::filesystem::filesystem_error& error) {
      throw Failed(error.code().message() + (error.path1().empty() ? "" : ": " + error.path1().string()));
    }
    std::fputs(app.help().c_str(), stderr);
    return kUsage;
  };
}

}  // namespace troupe::tools
