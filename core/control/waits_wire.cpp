#include "core/control/waits_wire.h"

#include <algorithm>

namespace troupe {
namespace {

bool exceeds_limits(wire::WaitReport::Reader report) {
  if (report.getWaits().size() > WaitReport::kMaxWaits ||
      report.getBacklogged().size() > WaitReport::kMaxTargets)
    return true;
  std::size_t targets = 0;
  for (wire::Wait::Reader wait : report.getWaits()) {
    for (wire::AwaitedRequest::Reader request : wait.getRequests()) {
      targets += std::max(1U, request.getTargets().size());
      if (targets > WaitReport::kMaxTargets) return true;
    }
  }
  return false;
}

Wait read_wait(wire::Wait::Reader from) {
  Wait wait{
      static_cast<Wait::Role>(from.getRole()), {from.getActor()}, {from.getCaller()}, from.getCall(), {}};
  wait.has_long_timeout = from.getHasLongTimeout();
  for (wire::AwaitedRequest::Reader one : from.getRequests()) {
    AwaitedRequest request{one.getKey(), {}};
    for (wire::WaitTarget::Reader target : one.getTargets())
      request.targets.push_back(
          {static_cast<WaitTarget::Kind>(target.getKind()), target.getId(), target.getCall()});
    auto is_known = [](const WaitTarget& target) { return target.kind <= WaitTarget::Kind::threads; };
    if (std::ranges::all_of(request.targets, is_known)) wait.requests.push_back(std::move(request));
  }
  return wait;
}

void write_wait(wire::Wait::Builder to, const Wait& from) {
  to.setRole(static_cast<std::uint8_t>(from.role));
  to.setActor(from.actor.value);
  to.setHasLongTimeout(from.has_long_timeout);
  to.setCaller(from.caller.value);
  to.setCall(from.call);
  auto requests = to.initRequests(static_cast<unsigned>(from.requests.size()));
  for (unsigned i = 0; i < requests.size(); ++i) {
    const AwaitedRequest& request = from.requests[i];
    requests[i].setKey(request.key);
    auto targets = requests[i].initTargets(static_cast<unsigned>(request.targets.size()));
    for (unsigned j = 0; j < targets.size(); ++j) {
      targets[j].setKind(static_cast<std::uint8_t>(request.targets[j].kind));
      targets[j].setId(request.targets[j].id);
      targets[j].setCall(request.targets[j].call);
    }
  }
}

}  // namespace

WaitReport read_wait_report(wire::WaitReport::Reader from) {
  if (exceeds_limits(from)) return WaitReport::active();
  WaitReport report{from.getIsActive(), from.getHasRunningThread(), {}, {}};
  for (wire::Wait::Reader wait : from.getWaits()) report.waits.push_back(read_wait(wait));
  for (std::uint64_t actor : from.getBacklogged()) report.backlogged.push_back({actor});
  std::ranges::sort(report.backlogged);
  return report;
}

void write_wait_report(wire::WaitReport::Builder to, const WaitReport& from) {
  to.setIsActive(from.is_active);
  to.setHasRunningThread(from.has_running_thread);
  auto waits = to.initWaits(static_cast<unsigned>(from.waits.size()));
  for (unsigned i = 0; i < waits.size(); ++i) write_wait(waits[i], from.waits[i]);
  auto backlogged = to.initBacklogged(static_cast<unsigned>(from.backlogged.size()));
  for (unsigned i = 0; i < backlogged.size(); ++i) backlogged.set(i, from.backlogged[i].value);
}

}  // namespace troupe
