#include "runtime/call/meter.h"

#include <cxxabi.h>

#include <algorithm>
#include <map>
#include <typeinfo>

#include "core/base/clock.h"
#include "runtime/call/actor_cell.h"

namespace troupe {
namespace {

constexpr std::size_t kMaxTimed = 32;  // At once, because the end of each call scans them.

// Invocations are templates of their method or function: "…<Counter, &Counter::add>", "…<&(hits(long))>".
std::string called_name(const Invocation& call) {
  if (!call.dynamic_name().empty()) return std::string(call.dynamic_name());
  thread_local std::map<const std::type_info*, std::string> known;
  std::string& name = known[&typeid(call)];
  if (!name.empty()) return name;
  std::unique_ptr<char, void (*)(void*)> plain(
      abi::__cxa_demangle(typeid(call).name(), nullptr, nullptr, nullptr), std::free);
  name = plain ? plain.get() : "call";
  constexpr std::string_view kUnnamed = "(anonymous namespace)::";
  for (std::size_t at = 0; (at = name.find(kUnnamed)) != name.npos;) name.erase(at, kUnnamed.size());
  if (std::size_t at = name.find('&'); at != name.npos) name.erase(0, name.find_first_not_of("&(", at));
  std::size_t end = 0;
  for (int depth = 0;
       end < name.size() && (depth > 0 || std::string_view("(,>").find(name[end]) == name.npos); ++end)
    depth += static_cast<int>(name[end] == '<') - static_cast<int>(name[end] == '>');
  return name.erase(end);
}

}  // namespace

void CallMeter::make_all(std::size_t lanes) {
  all_ = new CallMeter[lanes];
  count_ = lanes;
}

void CallMeter::update_series() {
  for (std::size_t lane = 0; lane < count_; ++lane) {
    for (Tally* at = all_[lane].first_; at != nullptr; at = at->next) {
      std::uint64_t calls = at->calls;
      at->served->add(static_cast<double>(calls - std::exchange(at->reported, calls)));
    }
  }
}

CallMeter::Tally& CallMeter::add(const ClassTable& table) {
  using telemetry::Kind;
  telemetry::Labels labels = {{"class", table.name}};
  return *(first_ = new Tally{
               &table, first_,
               *find_series(Kind::counter, "troupe_calls_total", "Calls that actors have started.", labels),
               *find_series(Kind::counter, "troupe_call_failures_total", "Calls that failed in the actor.",
                            labels),
               *find_series(Kind::histogram, "troupe_call_seconds",
                            "Time from the start of a method to its result (sampled).", labels,
                            telemetry::usual_seconds())});
}

void CallMeter::open(const Invocation& call, std::uint32_t weight) {
  if (open_.size() == kMaxTimed) open_.pop_back();  // Long calls must not occupy all entries.
  open_.push_back({&call, steady_ns(), weight});
}

void CallMeter::close(const ClassTable& table, const Invocation& call, const Error* failure) {
  if (failure != nullptr && call.method < kFirstBuiltIn) tally_of(table).failed->add(1);
  auto at = std::find_if(open_.begin(), open_.end(), [&](const Open& one) { return one.call == &call; });
  if (at == open_.end()) return;
  std::int64_t length = steady_ns() - at->since;
  tally_of(table).seconds->observe(static_cast<double>(length) / 1e9, at->weight);
  open_.erase(at);
  if (!telemetry::is_recording() && call.trace == 0) return;
  std::string detail =
      "actor " + to_string(call.target) + (failure != nullptr ? ": " + failure->message : "");
  telemetry::record(
      {called_name(call), "call", std::move(detail), telemetry::unix_ns() - length, length, 0, call.trace});
}

std::uint64_t begin_arrow(ActorId callee) {
  std::uint64_t arrow = telemetry::new_arrow();
  if (const Invocation* served = current().call; served != nullptr && served->trace != 0)
    arrow = (served->trace >> 32 << 32) | (arrow & UINT32_MAX);
  telemetry::record({"call", "send", "to " + to_string(callee), telemetry::unix_ns(), 1, 0, 0, arrow});
  return arrow;
}

}  // namespace troupe
