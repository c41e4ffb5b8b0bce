#include "tools/troupe/command.h"

#include "actors/support/settings/section.h"
#include "tools/troupe/cli/help.h"

namespace troupe::tools {

ProgramArguments& program_arguments() {
  static ProgramArguments all;
  return all;
}

std::string similar_option(const App& app, const std::string& wrong) {
  return settings::suggestion(wrong, documented_options(app));
}

}  // namespace troupe::tools
