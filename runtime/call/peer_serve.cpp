// Peers: the callee's side, which takes calls in and sends what becomes of them.
#include <fmt/core.h>

#include "core/base/clock.h"
#include "core/base/fault_point.h"
#include "core/base/throws_error.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/invocation.h"
#include "runtime/call/peer.h"
#include "runtime/lane/lane.h"
#include "runtime/objects/travel.h"

namespace troupe {
namespace {

FaultPoint reply_lost("link.lose_reply"), reply_twice("link.reply_twice");

}  // namespace

void Peer::refuse_call(const FrameView& view, FrameKind kind, Error error) {
  error.actor = view.call.actor;
  error.incarnation = view.call.incarnation;
  // What an incarnation's end takes with it the caller finds out by itself.
  if (!view.call.one_way)
    send(failure_frame(kind, view.call.id, error));
  else if (kind == FrameKind::failure)
    send(failure_frame(kind, kNobody, error));
}

void Peer::on_call(const FrameView& view) {
  auto refuse = [&](FrameKind kind, Error error) { refuse_call(view, kind, std::move(error)); };
  auto at = lane_.actors().find(view.call.actor);
  if (at == lane_.actors().end() || at->second->identity().incarnation != view.call.incarnation ||
      at->second->ended()) {
    refuse(FrameKind::gone, Error(ErrorKind::actor_died,
                                  fmt::format("incarnation {} of actor {} is not running in this process",
                                              view.call.incarnation, to_string(view.call.actor))));
    return;
  }
  ActorCell& cell = *at->second;
  lane_.call_came(view.bytes.size());
  cell.callers().add_link(serial);
  const MethodEntry* method = find_method(cell.table(), view.call.method);
  if (method == nullptr) {
    refuse(FrameKind::failure,
           Error(ErrorKind::mismatch, "the class has no method number " + std::to_string(view.call.method)));
    return;
  }
  std::uint32_t slot = slot_of(view.call.id);
  if (!view.call.one_way && slot >= kMostInFlight) {
    link_->close("a call has an invalid slot number");
    return;
  }
  Invocation* call;
  try {
    Reader reader(view.bytes, attachments_.get());
    call = method->decode(reader);
  } catch (...) {
    refuse(FrameKind::failure,
           codec_error(ErrorKind::invalid_argument, "the arguments could not be decoded"));
    return;
  }
  if (view.call.one_way && cell.full()) {
    delete call;
    return refuse(FrameKind::failure, cell.overloaded());
  }
  call->one_way = view.call.one_way;
  call->is_foreign = place_.is_foreign;
  call->method = view.call.method;
  call->target = view.call.actor;
  call->incarnation = view.call.incarnation;
  call->credit = view.call.credit;
  call->counts_bytes = view.call.counts_bytes;
  call->trace = view.call.trace;
  call->shares = view.call.shares && !place_.is_foreign;
  call->chain = chain_;
  if (view.call.number.sequence != 0) call->once = std::make_unique<OnceCall>(view.call.number, view.bytes);
  if (view.call.deadline_ms != 0)
    call->deadline = steady_ns() + view.call.deadline_ms * std::int64_t{1'000'000};
  if (!call->one_way) {
    if (slot >= serving_.size()) serving_.resize(slot + 1);
    // The caller uses the number again, so it has given the earlier call up.
    if (Invocation* earlier = serving_[slot]) {
      forget(*earlier);
      earlier->cell->cancel(*earlier);
    }
    call->peer = this;
    call->id = view.call.id;
    serving_[slot] = call;
  }
  cell.accept(call);
}

void Peer::tell_end(ActorId actor, std::uint32_t incarnation) {
  if (!serves_) return;
  // Who calls no more reads no more: this must not pile up. The next call finds out.
  if (link_->backlog() > kMostUnread) link_->flush();
  if (link_->backlog() > kMostUnread) return;
  Error error(ErrorKind::actor_died, "it exited");
  error.actor = actor;
  error.incarnation = incarnation;
  (void)try_send(failure_frame(FrameKind::gone, kNobody, error));
}

void Peer::forget(Invocation& call) {
  std::uint32_t slot = slot_of(call.id);
  if (slot < serving_.size() && serving_[slot] == &call) serving_[slot] = nullptr;
  call.peer = nullptr;
}

void Peer::reply(Invocation& call, Writer& result) {
  if (reply_lost.fires()) {
    link_->close("a fault point lost a reply");
    return forget(call);
  }
  write_value(FrameKind::value, call, result.bytes(), result.take_attachments(), "a result");
  forget(call);
}

void Peer::reply(Invocation& call, std::span<const std::byte> result) {
  if (reply_lost.fires()) {
    link_->close("a fault point lost a reply");
    return forget(call);
  }
  write_value(FrameKind::value, call, result, nullptr, "a result");
  forget(call);
}

// Big results go through the object store where both sides read it, and the frame only names them.
void Peer::write_value(FrameKind kind, Invocation& call, std::span<const std::byte> bytes,
                       std::unique_ptr<Attachments> attachments, const char* what) {
  FrameExtras extras;
  std::vector<std::byte> with_refs;
  if (bytes.size() > kInlineResult) {
    auto stored = store_if_oversize(bytes, attachments.get());
    if (!stored) return not_sent(kind, call, stored.error());
    if (auto space =
            call.shares && !*stored ? ObjectClient::get().try_reserve(bytes.size()) : ObjectSpace()) {
      space.write(0, bytes);
      *stored = Ref<Attachment>::adopt(space.leave_unsealed(bytes.size()).leave());
    }
    if (*stored) {
      if (!attachments) attachments = std::make_unique<Attachments>();
      attachments->insert(attachments->begin(), std::move(*stored));
      extras.outside = true;
      bytes = {};
    }
  }
  if (attachments) {
    extras.refs = true;
    auto packed = pack(bytes, *attachments, call.shares);
    if (!packed) return not_sent(kind, call, packed.error());
    with_refs = std::move(*packed);
    bytes = with_refs;
  }
  std::size_t size = bytes_size(bytes.size());
  std::optional<Error> error;
  if (std::byte* to = begin(size, what, &error)) {
    write_bytes(to, size, kind, call.id, bytes, extras);
    end();
    if (kind == FrameKind::value && !extras.refs && reply_twice.fires()) {
      if (std::byte* again = begin(size, what, nullptr)) {
        write_bytes(again, size, kind, call.id, bytes, extras);
        end();
      }
    }
    return;
  }
  if (extras.refs) take_back(bytes, lent_);
  not_sent(kind, call, *error);
}

void Peer::not_sent(FrameKind kind, Invocation& call, const Error& why) {
  // A generator stops at its next step; it is still on the stack here.
  if (kind == FrameKind::item) call.cancelled = true;
  send(failure_frame(FrameKind::failure, call.id, why));
}

void Peer::reply(Invocation& call, FrameKind kind, const Error& error) {
  send(failure_frame(kind, call.id, error));
  forget(call);
}

void Peer::item(Invocation& call, Writer& value) {
  write_value(FrameKind::item, call, value.bytes(), value.take_attachments(), "a stream item");
}

}  // namespace troupe
