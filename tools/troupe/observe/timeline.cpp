// troupe timeline
#include <fmt/core.h>
#include <unistd.h>

#include <cmath>
#include <filesystem>
#include <fstream>
#include <thread>

#include "core/text/units.h"
#include "tools/troupe/cli/help.h"
#include "tools/troupe/cli/options.h"
#include "tools/troupe/client/chrome_trace.h"
#include "tools/troupe/observe/commands.h"
#include "tools/troupe/client/observer_queries.h"

namespace troupe::tools {
namespace {

constexpr std::chrono::milliseconds kNextReport{1200};  // by then each process has told, and been told

struct TimelineOptions {
  std::optional<std::string> head;
  std::string job, out = "timeline.json";
  std::optional<std::chrono::milliseconds> record;
};

nlohmann::json ask_slices(HeadClient& client, std::uint64_t job, std::uint64_t from) {
  auto request = observer(client).timelineRequest();
  request.setJob(job);
  request.setFrom(from);
  return nlohmann::json::parse(std::string(client.wait(request.send()).getJson()));
}

Tracks read_tracks(HeadClient& client, std::uint64_t job, std::uint64_t from) {
  Tracks out;
  std::int64_t first = INT64_MAX, last = 0;  // of the job's own
  for (std::uint64_t end = UINT64_MAX; from < end;) {
    nlohmann::json some = ask_slices(client, job, from);
    if (some["dropped"] && end == UINT64_MAX)
      std::fprintf(stderr,
                   "troupe timeline: the head's buffer was full, so the oldest slices were dropped\n");
    end = std::min<std::uint64_t>(end, some["end"]);
    from = some["next"];
    for (const auto& part : some["parts"]) {
      auto& slices = out[part[1]];
      for (const auto& one : part[2]) {
        slices.push_back({one[0], one[1], one[2], one[3], one[4], one[5], one[6], one[7]});
        if (job != 0 && part[0] != job) continue;
        first = std::min(first, slices.back().begin);
        last = std::max(last, slices.back().begin + slices.back().length);
      }
    }
  }
  for (auto& [name, slices] : out)
    std::erase_if(slices, [&](const auto& one) { return one.begin < first || one.begin > last; });
  std::erase_if(out, [](const auto& track) { return track.second.empty(); });
  return out;
}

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

void write_timeline(HeadClient& client, const std::string& file, std::uint64_t job, std::uint64_t from) {
  std::this_thread::sleep_for(kNextReport);
  Tracks tracks = read_tracks(client, job, from);
  if (tracks.empty())
    throw Failed(
        "nothing was recorded: start the program with TROUPE_TIMELINE=1, or use --record 10s while it is "
        "running");
  std::ofstream out(file);
  if (out) write_chrome_trace(out, std::move(tracks));
  if (!out.flush()) throw Failed(system_error(errno, "cannot write " + file));
  std::fprintf(stderr, "wrote %s; open it in ui.perfetto.dev or chrome://tracing\n", file.c_str());
}

std::uint64_t end_of_timeline(HeadClient& client) { return ask_slices(client, 0, UINT64_MAX)["end"]; }

Run add_timeline(App& app) {
  auto options = std::make_shared<TimelineOptions>();
  add_head_option(app, options->head);
  add_value(app, options->job, {"JOB", "", "number of the job to export", "all jobs"});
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
