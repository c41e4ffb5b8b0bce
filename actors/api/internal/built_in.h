// The methods that every class has. Ownership and threads: see Invocation.
#pragma once

#include <cstdint>

#include "runtime/call/invocation.h"
#include "troupe/future.h"

namespace troupe::detail {

// The base of built-in methods that return nothing.
class VoidInvocation : public Invocation {
 public:
  void abandon() override {}
  void encode_result(Writer&) override {}
  void part_with_result() override {}
  void deliver(CallState& state) override { static_cast<FutureState<void>&>(state).value.emplace(); }
};

// The last method of each table. It replies after the earlier calls, and Handle::ready() calls it.
class Ping final : public VoidInvocation {
 public:
  void start(void*) override { finished(); }
};

// Never replies and blocks no other call. The caller is notified when the actor exits.
class ExitWatch final : public Invocation {
 public:
  bool pausable() const override { return true; }
  void start(void*) override { pause(); }
  void abandon() override {}
  void grant(std::uint32_t) override {  // The caller has stopped waiting.
    resume();
    failed(Error(ErrorKind::cancelled, "the caller stopped waiting for the actor to exit"));
  }
  void encode_result(Writer&) override {}
  void part_with_result() override {}
  void deliver(CallState&) override {}
};

}  // namespace troupe::detail
