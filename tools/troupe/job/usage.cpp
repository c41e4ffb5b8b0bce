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
#include "tools/troupe/job/period.h"

namespace troupe::tools {
namespace {

constexpr double kSecondsPerHour = 3600;

struct UsageOptions {
  std::optional<std::string> head;
  std::string by;
  PeriodOptions period;
  bool json = false;
};

struct UsageTotal {
  std::uint64_t attempts = 0;
  double cpu_hours = 0;
  double gpu_hours = 0;
  double cost = 0;
};
using UsageTotals = std::map<std::pair<std::string, std::string>, UsageTotal>;

void add_to_totals(UsageTotals& totals, capnp::List<wire::JobUsage>::Reader rows, const std::string& by) {
  for (auto usage : rows) {
    UsageTotal& total =
        totals[{by != "queue" ? usage.getUser().cStr() : "", by != "user" ? usage.getQueue().cStr() : ""}];
    total.attempts += usage.getAttempts();
    total.cpu_hours += usage.getCpuSeconds() / kSecondsPerHour;
    total.gpu_hours += usage.getGpuSeconds() / kSecondsPerHour;
    total.cost += usage.getCost();
  }
}

UsageTotals query_usage(const UsageOptions& options) {
  Period period = read_period(options.period);
  HeadClient client(options.head);
  UsageTotals totals;
  if (options.period.since.empty() && options.period.until.empty()) {
    auto request = jobs::jobs_admin(client).jobUsageRequest();
    add_to_totals(totals, client.wait(request.send()).getUsage(), options.by);
    return totals;
  }
  auto request = jobs::jobs_admin(client).usageReportRequest();
  request.setSinceUnixMs(period.since);
  request.setUntilUnixMs(period.until);
  auto report = client.wait(request.send());
  add_to_totals(totals, report.getUsage(), options.by);
  constexpr std::int64_t kDayMs = 86'400'000;
  auto splits_day = [&](std::int64_t time) {
    return time < report.getExactSinceUnixMs() && time % kDayMs != 0;
  };
  if (splits_day(period.since) || splits_day(period.until))
    std::fputs("note: usage of that age is kept for whole UTC days, so partial days are prorated\n", stderr);
  if (report.getOmitsUndated())
    std::fputs("note: the usage that releases before 0.4 have recorded has no dates, and is left out\n",
               stderr);
  return totals;
}

int run_usage(const UsageOptions& options) {
  bool by_user = options.by != "queue";
  bool by_queue = options.by != "user";
  UsageTotals totals = query_usage(options);
  auto selected = [&](std::vector<std::string> row) {
    if (!by_user || !by_queue) row.erase(row.begin() + (by_user ? 1 : 0));
    return row;
  };
  Table table(selected({"USER", "QUEUE", "ATTEMPTS", "CPU-HOURS", "GPU-HOURS", "COST"}));
  std::string lines;
  for (const auto& [key, total] : totals) {
    using nlohmann::ordered_json;
    lines += json_line({{"user", by_user ? ordered_json(key.first) : ordered_json()},
                        {"queue", by_queue ? ordered_json(key.second) : ordered_json()},
                        {"attempts", total.attempts},
                        {"cpu_hours", total.cpu_hours},
                        {"gpu_hours", total.gpu_hours},
                        {"cost", total.cost}});
    table.add(selected({key.first, key.second, std::to_string(total.attempts),
                        fmt::format("{:.2f}", total.cpu_hours), fmt::format("{:.2f}", total.gpu_hours),
                        fmt::format("{:.2f}", total.cost)}));
  }
  write_output(stdout, options.json ? lines : table.text());
  return kOk;
}

}  // namespace

Run add_job_usage(App& app) {
  auto options = std::make_shared<UsageOptions>();
  add_head_option(app, options->head);
  limit_to(add_value(app, options->by, {"--by", "KEY", "key to group by", "both"}), {"user", "queue"});
  add_period_options(app, options->period);
  app.add_flag("--json", options->json, "print one JSON object per row");
  set_help(app, {.examples = {"troupe job usage",
                              "troupe job usage --by user --since 2026-03 --until 2026-04 --json"}});
  return [options] { return run_usage(*options); };
}

}  // namespace troupe::tools
