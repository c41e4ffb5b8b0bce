// troupe events
#include <fmt/ranges.h>

#include <ctime>

#include "core/text/local_time.h"
#include "tools/client/observer_queries.h"
#include "tools/client/table.h"
#include "tools/client/views.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/observe/commands.h"

namespace troupe::tools {
namespace {

struct EventOptions {
  std::optional<std::string> head;
  gcs::Query wanted{.limit = 50};
  std::vector<std::string> words;
  std::optional<std::chrono::milliseconds> since;
  bool failed = false, json = false;
};

void print_event(const nlohmann::json& event) {
  auto at = [&](const char* key) { return one_line(event.value(key, "")); };
  std::string clock = text::format_local_time(event.value("time", std::int64_t{0}) / 1000);
  std::string action = at("what");
  if (action == "goes on detached") action = "continues detached";  // wording: a stored value
  std::string line =
      at("who") + (at("node").empty() || at("kind") == "node" ? "" : " on " + at("node")) + " " + action;
  if (event["others"] != 0) line += ", and " + event["others"].dump() + " more";
  if (event["job"] != 0)
    line += "  [job " + event["job"].dump() + ", " + at("user") + ": " + at("command") + "]";
  std::printf("%s %c %s\n", clock.c_str(), event["failed"] ? '!' : ' ', line.c_str());
  for (const auto& cause : event["causes"]) std::printf("%24s%s\n", "", one_line(cause, 1000).c_str());
}

int show_events(EventOptions options) {
  options.wanted.words = fmt::to_string(fmt::join(options.words, " "));
  if (options.failed) options.wanted.state = "failed";
  if (options.since) options.wanted.since = std::time(nullptr) - options.since->count() / 1000;
  HeadClient client(options.head);
  nlohmann::json found = query_events(client, options.wanted), &rows = found["rows"];
  std::reverse(rows.begin(), rows.end());
  if (options.json) return print_json(rows), kOk;
  if (std::size_t earlier = found["total"].get<std::size_t>() - rows.size(); earlier > 0)
    std::printf("… %zu earlier events; see --limit\n", earlier);
  if (rows.empty()) std::printf("no matching events\n");
  for (const auto& event : rows) print_event(event);
  return kOk;
}

}  // namespace

Run add_events(App& app) {
  auto options = std::make_shared<EventOptions>();
  add_head_option(app, options->head);
  app.add_option("WORD", options->words, "search terms, such as a user, a class or a cause");
  app.add_flag("--failed", options->failed, "show only failures");
  add_duration(app, options->since,
               {"--since", "DURATION", "maximum age of the events, such as 30m, 12h or 2d", "no limit"});
  add_integer(app, options->wanted.job, {"--job", "JOB", "program or job whose events are shown", "all"}, 0);
  add_value(app, options->wanted.node, {"--node", "NAME", "node whose events are shown", "all nodes"});
  add_integer(app, options->wanted.limit, {"--limit", "N", "number of recent events to show; 0 shows all"},
              0);
  app.add_flag("--json", options->json, "print JSON");
  set_help(app, {.examples = {"troupe events --failed --since 12h", "troupe events --job 7 memory"}});
  return [options] { return show_events(*options); };
}

}  // namespace troupe::tools
