// One call in an outbox. Owner: the Outbox, whose files alone include this.
#pragma once

#include "runtime/durable/outbox.h"

namespace troupe {

struct Outbox::Call : Pooled {
  static constexpr std::uint64_t kNever = UINT64_MAX;

  void write(ImageWriter& to) const {
    for (std::uint64_t field : {target.value, caller, sequence, key, std::uint64_t{is_tell}})
      to.number(field);
    to.bytes(args);
  }
  std::size_t size() const { return 128 + args.size(); }
  void deliver();  // Gives the reply to the future, if there is one.

  ActorId target;
  std::uint64_t caller = 0, sequence = 0, key = 0;
  bool is_tell = false;
  Bytes args;
  const MethodSignature* signature = nullptr;  // It is null if the key says all about the types.
  // The following are not stored.
  CallRequest request;
  const MethodSignature* wanted = nullptr;  // This build's types, if another build has made the call.
  HopList chain;
  std::uint8_t resends = 0;
  bool is_reported = false;
  std::uint64_t position = kNever, reply_position = kNever;
  Ref<CallState> future;
  Ref<EncodedCall> carrier;
  RememberedPtr reply;
};

}  // namespace troupe
