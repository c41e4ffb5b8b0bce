// troupe kill TARGET
#include <cstdio>

#include "tools/client/table.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"

namespace troupe::tools {
namespace {

struct Options {
  std::optional<std::string> head;
  std::string target;
  bool no_restart = false;
};

int kill(const Options& options) {
  HeadClient client(options.head);
  auto request = client.admin().killRequest();
  request.setTarget(options.target);
  request.setNoRestart(options.no_restart);
  auto answer = client.wait(request.send());
  std::printf("%s\n", one_line(answer.getWhat(), 1000).c_str());
  return kOk;
}

}  // namespace

Run add_kill(App& app) {
  auto options = std::make_shared<Options>();
  app.add_option("TARGET", options->target, "actor ID, actor name, job:NUMBER or node:NAME")->required();
  app.add_flag("--no-restart", options->no_restart, "do not restart the actor, and delete its durable state");
  set_help(app, {.examples = {"troupe kill counter --no-restart", "troupe kill job:7"}});
  add_head_option(app, options->head);
  return [options] { return kill(*options); };
}

}  // namespace troupe::tools
