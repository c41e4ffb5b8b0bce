// troupe stack TARGET
#include <fmt/core.h>

#include "tools/client/observer_queries.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/observe/commands.h"

namespace troupe::tools {
namespace {

struct StackOptions {
  std::optional<std::string> head;
  std::string target;
};

int print_stacks(const StackOptions& options) {
  HeadClient client(options.head);
  auto request = observer(client).stacksRequest();
  request.setTarget(options.target);
  fmt::print("{}", client.wait(request.send()).getText().cStr());
  return kOk;
}

}  // namespace

Run add_stack(App& app) {
  auto options = std::make_shared<StackOptions>();
  app.add_option("TARGET", options->target, "actor ID, actor name, or job:NUMBER for a driver")->required();
  add_head_option(app, options->head);
  set_help(app, {.notes = {"The process keeps running. Compile with -g to see files and line numbers."},
                 .examples = {"troupe stack counter", "troupe stack job:7"}});
  return [options] { return print_stacks(*options); };
}

}  // namespace troupe::tools
