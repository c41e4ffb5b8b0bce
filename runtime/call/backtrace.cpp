#include "runtime/call/backtrace.h"

#include <map>
#include <mutex>
#include <optional>

#include "runtime/call/symbolizer.h"

namespace troupe {
namespace {

constexpr std::size_t kMostLines = 16;
constexpr std::size_t kMostCached = 4096;

// Between the throw and the actor's code: skipped. Below it, from where its method is called: the end.
bool is_throwing(const std::string& function) {
  return function.find("__cxa_throw") != function.npos ||
         function.find("__interceptor_") != function.npos;  // a sanitizer's
}
bool is_calling(const std::string& file) {
  return file.find("/troupe/detail/method.h") != file.npos ||
         file.find("/runtime/call/actor_cell.cpp") != file.npos || file.find("/troupe/task.h") != file.npos ||
         file.find("/runtime/lane/lane.cpp") != file.npos;
}
// Without line tables, the trace ends here instead. The templates between it and the method are kept, because
// the method may have been inlined into them.
bool is_calling_function(const std::string& function) {
  return function.starts_with("troupe::ActorCell::") || function.starts_with("troupe::Lane::");
}
const std::string kEnd = "\n";

std::string frame_text(const SourceFrame& frame, const std::string& object) {
  std::string text = frame.function.empty() ? object : frame.function;
  return frame.file.empty() ? text : text + " at " + frame.file + ":" + std::to_string(frame.line);
}

std::mutex resolver_mutex;

}  // namespace

std::vector<std::string> describe_frames(std::span<void* const> frames) {
  static std::map<void*, std::string> known;
  std::lock_guard lock(resolver_mutex);
  if (known.size() > kMostCached) known.clear();
  std::vector<std::string> lines;
  std::optional<Symbolizer> resolver;
  for (void* frame : frames) {
    if (lines.size() == kMostLines) break;
    auto at = known.find(frame);
    if (at == known.end()) {
      if (!resolver) resolver.emplace();
      // A return address points behind its call.
      Symbol symbol = resolver->find(static_cast<char*>(frame) - 1);
      SourceFrame source = symbol.frames.front();
      source.function = symbol.frames.back().function;
      std::string line;
      if (is_calling(source.file) || is_calling_function(source.function)) {
        line = kEnd;
      } else if (!is_throwing(source.function)) {
        line = frame_text(source, symbol.object);
      }
      at = known.emplace(frame, std::move(line)).first;
    }
    if (at->second == kEnd) break;
    if (!at->second.empty()) lines.push_back(at->second);
  }
  return lines;
}

std::vector<std::string> describe_all_frames(std::span<void* const> frames) {
  std::lock_guard lock(resolver_mutex);
  Symbolizer resolver;
  std::vector<std::string> lines;
  for (void* frame : frames) {
    Symbol symbol = resolver.find(static_cast<char*>(frame) - 1);
    for (const SourceFrame& source : symbol.frames) lines.push_back(frame_text(source, symbol.object));
  }
  return lines;
}

}  // namespace troupe
