// The state of a call that the runtime makes for itself, and whose result stays encoded.
//
// Owner: counted references, of which its continuation holds one. Thread: under the lane's lock.
#pragma once

#include <utility>
#include <vector>

#include "runtime/call/call_state.h"

namespace troupe {

class EncodedCall final : public CallState {
 public:
  // Calls `done(EncodedCall&)` when the call has ended, unless the lane stops first. It must run no user
  // code.
  template <class Done>
  static Ref<EncodedCall> make(Lane& lane, Done done) {
    auto* state = new EncodedCall(lane);
    auto call = Ref<EncodedCall>::adopt(state);
    state->set_continuation(new Continuation<Done>(call, std::move(done)));
    return call;
  }

  std::vector<std::byte> value;

 private:
  template <class Done>
  class Continuation final : public Runnable, public Pooled {
   public:
    Continuation(Ref<EncodedCall> call, Done done) : call_(std::move(call)), done_(std::move(done)) {
      runs_during_methods = true;
    }
    void run() override {
      done_(*call_);
      delete this;
    }
    void discard() override { delete this; }

   private:
    Ref<EncodedCall> call_;
    Done done_;
  };

  using CallState::CallState;
  void decode_value(Reader& reply) override {
    value.resize(reply.remaining());
    reply.read(value.data(), value.size());
  }
};

}  // namespace troupe
