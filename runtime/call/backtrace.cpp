#include "runtime/call/backtrace.h"

#define BACKWARD_HAS_DW 1
#include <backward.hpp>
#include <map>
#include <memory>
#include <mutex>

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

std::mutex resolver_mutex;

}  // namespace

std::vector<std::string> describe_frames(std::span<void* const> frames) {
  static std::map<void*, std::string> known;
  std::lock_guard lock(resolver_mutex);
  if (known.size() > kMostCached) known.clear();
  std::vector<std::string> lines;
  std::unique_ptr<backward::TraceResolver> resolver;
  for (void* frame : frames) {
    if (lines.size() == kMostLines) break;
    auto at = known.find(frame);
    if (at == known.end()) {
      if (!resolver) {
        resolver = std::make_unique<backward::TraceResolver>();
        resolver->load_addresses(frames.data(), static_cast<int>(frames.size()));
      }
      // A return address points behind its call.
      backward::ResolvedTrace trace =
          resolver->resolve(backward::ResolvedTrace(backward::Trace(static_cast<char*>(frame) - 1, 0)));
      std::string function = trace.source.function.empty() ? trace.object_function : trace.source.function;
      std::string line;
      if (is_calling(trace.source.filename) || is_calling_function(function)) {
        line = kEnd;
      } else if (!is_throwing(function)) {
        line = function.empty() ? trace.object_filename : function;
        if (!trace.source.filename.empty()) {
          line += " at " + trace.source.filename + ":" + std::to_string(trace.source.line);
        }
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
  backward::TraceResolver resolver;
  resolver.load_addresses(frames.data(), static_cast<int>(frames.size()));
  std::vector<std::string> lines;
  for (void* frame : frames) {
    backward::ResolvedTrace trace =
        resolver.resolve(backward::ResolvedTrace(backward::Trace(static_cast<char*>(frame) - 1, 0)));
    // The inlined functions come innermost first, each with the location from which it was called.
    const backward::ResolvedTrace::SourceLoc* location = &trace.source;
    auto add = [&](const std::string& function) {
      lines.push_back(function);
      if (!location->filename.empty())
        lines.back() += " at " + location->filename + ":" + std::to_string(location->line);
    };
    for (const auto& inlined : trace.inliners) {
      add(inlined.function);
      location = &inlined;
    }
    add(!trace.object_function.empty()   ? trace.object_function
        : !trace.source.function.empty() ? trace.source.function
                                         : trace.object_filename);
  }
  return lines;
}

}  // namespace troupe
