#include "tools/client/chrome_trace.h"

#include <algorithm>
#include <set>

#include "core/telemetry/text.h"

namespace troupe::tools {
namespace {

struct TraceRow {
  int number;
  std::vector<std::int64_t> ends;  // The end times of the open slices.
};

int row_for(const telemetry::Slice& slice, std::vector<TraceRow>& rows, int& last_number) {
  for (TraceRow& row : rows) {
    while (!row.ends.empty() && row.ends.back() <= slice.begin) row.ends.pop_back();
    if (!row.ends.empty() && row.ends.back() < slice.begin + slice.length) continue;
    row.ends.push_back(slice.begin + slice.length);
    return row.number;
  }
  rows.push_back({++last_number, {slice.begin + slice.length}});
  return last_number;
}

std::string as_microseconds(std::int64_t ns) { return telemetry::number(static_cast<double>(ns) / 1000); }

}  // namespace

void write_chrome_trace(std::ostream& out, Tracks tracks) {
  using telemetry::quote;
  std::int64_t first = INT64_MAX;
  std::set<std::uint64_t> sent, arrived;  // A flow arrow needs both of its ends.
  for (auto& track : tracks) {
    std::vector<telemetry::Slice>& slices = track.second;
    std::sort(slices.begin(), slices.end(), [](const auto& a, const auto& b) {
      return std::pair(a.begin, b.length) < std::pair(b.begin, a.length);
    });
    for (const auto& slice : slices) {
      first = std::min(first, slice.begin);
      if (slice.to != 0) sent.insert(slice.to);
      if (slice.from != 0) arrived.insert(slice.from);
    }
  }
  out << R"({"otherData":{"began_unix_ns":")" << first << R"("},"traceEvents":[)";
  int last_number = 0;
  for (const auto& [name, slices] : tracks) {
    int process = ++last_number;
    out << (process > 1 ? "," : "") << "\n"
        << R"({"ph":"M","name":"process_name","pid":)" << process << R"(,"args":{"name":)" << quote(name)
        << "}}";
    std::map<std::int32_t, std::vector<TraceRow>> rows;
    for (const auto& slice : slices) {
      std::string place = ",\n{\"pid\":" + std::to_string(process) +
                          ",\"tid\":" + std::to_string(row_for(slice, rows[slice.thread], last_number)) +
                          ",\"ts\":" + as_microseconds(slice.begin - first);
      out << place << ",\"name\":" << quote(slice.name) << ",\"cat\":" << quote(slice.kind)
          << R"(,"args":{"detail":)" << quote(slice.detail) << "},";
      if (slice.length > 0)
        out << R"("ph":"X","dur":)" << as_microseconds(slice.length) << "}";
      else
        out << R"("ph":"i","s":"p"})";
      auto arrow = [&](const char* end, std::uint64_t id) {
        out << place << R"(,"name":"call","cat":"chain","bp":"e","ph":")" << end << R"(","id":"0x)"
            << std::hex << id << std::dec << "\"}";
      };
      if (arrived.contains(slice.to)) arrow("s", slice.to);
      if (sent.contains(slice.from)) arrow("f", slice.from);
    }
  }
  out << "\n]}\n";
}

}  // namespace troupe::tools
