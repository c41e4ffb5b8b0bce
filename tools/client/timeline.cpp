#include "tools/client/timeline.h"

#include <fstream>
#include <thread>

#include "actors/support/checked.h"
#include "tools/client/chrome_trace.h"
#include "tools/client/observer_queries.h"

namespace troupe::tools {
namespace {

nlohmann::json query_slices(HeadClient& client, std::uint64_t job, std::uint64_t from) {
  auto request = observer(client).timelineRequest();
  request.setJob(job);
  request.setFrom(from);
  return nlohmann::json::parse(std::string(client.wait(request.send()).getJson()));
}

Tracks read_tracks(HeadClient& client, std::uint64_t job, std::uint64_t from) {
  Tracks out;
  std::int64_t first = INT64_MAX, last = 0;  // The time range of the job's own slices.
  for (std::uint64_t end = UINT64_MAX; from < end;) {
    nlohmann::json some = query_slices(client, job, from);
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

}  // namespace

void write_timeline(HeadClient& client, const std::string& file, std::uint64_t job, std::uint64_t from) {
  std::this_thread::sleep_for(kNextReport);
  Tracks tracks = read_tracks(client, job, from);
  if (tracks.empty())
    throw_failure(
        ErrorKind::not_found,
        "nothing was recorded: start the program with TROUPE_TIMELINE=1, or use --record 10s while it is "
        "running");
  std::ofstream out(file);
  if (out) write_chrome_trace(out, std::move(tracks));
  if (!out.flush()) throw_failure(system_error(errno, "cannot write " + file));
  std::fprintf(stderr, "wrote %s; open it in ui.perfetto.dev or chrome://tracing\n", file.c_str());
}

std::uint64_t end_of_timeline(HeadClient& client) { return query_slices(client, 0, UINT64_MAX)["end"]; }

}  // namespace troupe::tools
