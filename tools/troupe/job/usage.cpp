// troupe job usage
#include <fmt/core.h>

#include <map>
#include <memory>

#include "actors/jobs/queries.h"
#include "tools/client/job_output.h"
#include "tools/client/job_views.h"
#include "tools/client/table.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/job/commands.h"

namespace troupe::tools {
namespace {

constexpr double kSecondsPerHour = 3600;

struct UsageOptions {
  std::optional<std::string> head;
  std::string by;
  bool json = false;
};

struct UsageTotal {
  std::uint64_t attempts = 0;
  double cpu_hours = 0;
  double gpu_hours = 0;
};

int run_usage(const UsageOptions& options) {
  bool by_user = options.by != "queue";
  bool by_queue = options.by != "user";
  HeadClient client(options.head);
  auto request = jobs::jobs_admin(client).jobUsageRequest();
  auto response = jobs::call_jobs_admin(client, request);
  std::map<std::pair<std::string, std::string>, UsageTotal> totals;
  for (auto usage : response.getUsage()) {
    UsageTotal& total =
        totals[{by_user ? usage.getUser().cStr() : "", by_queue ? usage.getQueue().cStr() : ""}];
    total.attempts += usage.getAttempts();
    total.cpu_hours += usage.getCpuSeconds() / kSecondsPerHour;
    total.gpu_hours += usage.getGpuSeconds() / kSecondsPerHour;
  }
  auto selected = [&](std::vector<std::string> row) {
    if (!by_user || !by_queue) row.erase(row.begin() + (by_user ? 1 : 0));
    return row;
  };
  Table table(selected({"USER", "QUEUE", "ATTEMPTS", "CPU-HOURS", "GPU-HOURS"}));
  std::string lines;
  for (const auto& [key, total] : totals) {
    using nlohmann::ordered_json;
    lines += json_line({{"user", by_user ? ordered_json(key.first) : ordered_json()},
                        {"queue", by_queue ? ordered_json(key.second) : ordered_json()},
                        {"attempts", total.attempts},
                        {"cpu_hours", total.cpu_hours},
                        {"gpu_hours", total.gpu_hours}});
    table.add(selected({key.first, key.second, std::to_string(total.attempts),
                        fmt::format("{:.2f}", total.cpu_hours), fmt::format("{:.2f}", total.gpu_hours)}));
  }
  write_output(stdout, options.json ? lines : table.text());
  return kOk;
}

}  // namespace

Run add_job_usage(App& app) {
  auto options = std::make_shared<UsageOptions>();
  add_head_option(app, options->head);
  limit_to(add_value(app, options->by, {"--by", "KEY", "key to group by", "both"}), {"user", "queue"});
  app.add_flag("--json", options->json, "print one JSON object per row");
  set_help(app, {.examples = {"troupe job usage", "troupe job usage --by user --json"}});
  return [options] { return run_usage(*options); };
}

}  // namespace troupe::tools
