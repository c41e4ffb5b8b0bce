// troupe timeline
#include <fmt/core.h>
#include <unistd.h>

#include <cmath>
#include <filesystem>
#include <thread>

#include "core/text/units.h"
#include "tools/client/observer_queries.h"
#include "tools/client/timeline.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/observe/commands.h"

namespace troupe::tools {
namespace {

struct TimelineOptions {
  std::optional<std::string> head;
  std::string job, out = "timeline.json";
  std::optional<std::chrono::milliseconds> record;
};

int show_timeline(const TimelineOptions& options) {
  std::uint64_t job = 0, from = 0;
  if (!options.job.empty() &&
      (!parse_option_value(options.job.substr(options.job.starts_with("job:") ? 4 : 0), job) || job == 0))
    throw UsageError(
        fmt::format("JOB: expected a job number from `troupe list jobs`, got \"{}\"", options.job));
  auto time = options.record.value_or(std::chrono::milliseconds(0));
  if (::access(std::filesystem::absolute(options.out).parent_path().c_str(), W_OK) != 0 &&
      ::access(options.out.c_str(), W_OK) != 0)
    throw Failed(system_error(errno, "cannot write " + options.out));
  HeadClient client(options.head);
  if (time.count() > 0) {
    from = end_of_timeline(client);
    auto request = observer(client).recordRequest();
    request.setMs((time + kNextReport).count());
    client.wait(request.send());
    std::fprintf(stderr,
                 "recording for %s; if you interrupt it, `troupe timeline` exports the partial recording\n",
                 text::format_duration(std::ceil(static_cast<double>(time.count()) / 1000)).c_str());
    std::this_thread::sleep_for(time);
  }
  write_timeline(client, options.out, job, from);
  return kOk;
}

}  // namespace

Run add_timeline(App& app) {
  auto options = std::make_shared<TimelineOptions>();
  add_head_option(app, options->head);
  add_value(app, options->job, {"JOB", "", "number of the program to export", "all"});
  add_value(app, options->out, {"-o,--out", "FILE", "output file"});
  add_duration(app, options->record,
               {"--record", "DURATION", "length of a new recording of all running processes, at most 1h",
                "no new recording"},
               {.max = std::chrono::hours(1)});
  set_help(app, {.notes = {"Without --record, only programs started with TROUPE_TIMELINE=1 are recorded."},
                 .examples = {"troupe timeline --record 10s -o now.json", "troupe timeline 7"}});
  return [options] { return show_timeline(*options); };
}

}  // namespace troupe::tools
