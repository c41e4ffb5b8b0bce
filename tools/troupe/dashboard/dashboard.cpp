// troupe dashboard
#include <unistd.h>

#include <cstdio>
#include <ctime>
#include <memory>
#include <optional>

#include "actors/support/checked.h"
#include "core/config/find_cluster.h"
#include "core/protocol/fleet.capnp.h"
#include "tools/dashboard/dashboard.h"
#include "tools/troupe/cli/head_client.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/command.h"

namespace troupe::tools {
namespace {

int show(const std::optional<std::string>& head, std::string url, bool opens) {
  if (!url.empty() && !url.starts_with("http://") && !url.starts_with("https://"))
    throw UsageError("--url must start with http:// or https://, got \"" + url + "\"");
  HeadClient client(head);
  auto asked = client.admin().castAs<wire::FleetAdmin>().dashboardRequest();
  auto answer = client.wait(asked.send());
  std::string port = std::to_string(answer.getPort());
  if (port == "0")
    throw Failed(
        "the head has no dashboard: it was started with --dashboard-port -1, or the port was in use");
  if (url.ends_with('/')) url.pop_back();
  if (url.empty()) url = answer.getUrl().size() > 0 ? answer.getUrl().cStr() : "http://127.0.0.1:" + port;
  std::string link =
      url + "/open?key=" + checked(make_key(checked(cluster_token(false)), std::time(nullptr)));
  std::printf("%s\n", link.c_str());
  std::fflush(stdout);
  if (opens) {
    ::execlp("xdg-open", "xdg-open", link.c_str(), nullptr);
    throw Failed("xdg-open is not installed: open the link in a browser yourself");
  }
  return kOk;
}

}  // namespace

Run add_dashboard(App& app) {
  struct Options {
    std::optional<std::string> head;
    std::string url;
    bool opens = false;
  };
  auto options = std::make_shared<Options>();
  add_head_option(app, options->head);
  add_value(app, options->url,
            {"--url", "URL", "address at which a reverse proxy serves the dashboard", "that of the head"});
  app.add_flag("--open", options->opens, "open the link in the default browser");
  set_help(app,
           {.notes = {"Without --dashboard-host, the head serves the dashboard only on its loopback address.",
                      "From another machine, forward its port with `ssh -L PORT:127.0.0.1:PORT HOST`."},
            .examples = {"troupe dashboard --open"}});
  return [options] { return show(options->head, options->url, options->opens); };
}

}  // namespace troupe::tools
