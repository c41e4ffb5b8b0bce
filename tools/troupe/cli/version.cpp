// troupe version
#include <cstdio>

#include "core/base/version.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/command.h"

namespace troupe::tools {

Run add_version(App& app) {
  set_help(app, {.examples = {"troupe version"}});
  return [] {
    std::printf("troupe %s\n", troupe::version());
    return kOk;
  };
}

}  // namespace troupe::tools
