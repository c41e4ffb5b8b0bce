#include "runtime/call/peer.h"

#include <fmt/core.h>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <mutex>

#include "core/base/clock.h"
#include "core/base/fault_point.h"
#include "core/base/log.h"
#include "core/base/throws_error.h"
#include "core/codec/archive.h"
#include "core/codec/conversion.h"
#include "core/codec/signature.h"
#include "runtime/call/actor_cell.h"
#include "runtime/call/call_state.h"
#include "runtime/call/dynamic_classes.h"
#include "runtime/call/invocation.h"
#include "runtime/call/link_lender.h"
#include "runtime/call/route.h"
#include "runtime/device/devices.h"
#include "runtime/lane/lane.h"
#include "runtime/objects/travel.h"

namespace troupe {
namespace {

FaultPoint call_lost("link.lose_request");

std::span<const std::byte> bytes_of(const std::vector<std::uint64_t>& words) {
  return std::as_bytes(std::span(words));
}

// Whether tensors of a GPU are shared or copied should not depend on who was quicker: a process that uses
// GPUs waits for its store. Where there is none, it asks again after a while.
void attach_for_devices() {
  constexpr std::int64_t kAgainNs = 5'000'000'000;
  static std::mutex mutex;  // guards `next`; those who come meanwhile wait for the outcome too
  static std::int64_t next = 0;
  std::lock_guard lock(mutex);
  if (ObjectClient::get().node() || steady_ns() < next) return;
  (void)ObjectClient::get().attach();
  next = steady_ns() + kAgainNs;
}

}  // namespace

Peer::Peer(Lane& lane, std::unique_ptr<Link> link, bool serves, bool cheap)
    : lane_(lane), link_(std::move(link)), serves_(serves), cheap_(cheap) {}

Peer::~Peer() {
  if (lender_) lender_->end();
  if (channel_ != 0) ObjectClient::get().expire(channel_);
}

std::uint64_t Peer::channel() {
  if (channel_ == 0) channel_ = ObjectClient::get().new_channel();
  return channel_;
}

// Big messages on a link within the machine: the next ones may go through its object store.
void Peer::note_size(std::size_t bytes) const {
  if (bytes >= kInlineResult && cheap_ && !ObjectClient::get().node()) ObjectClient::get().want();
}

bool Peer::shares() const {
  return place_.node && !place_.is_foreign && place_.node == ObjectClient::get().node();
}

Result<std::vector<std::byte>> Peer::pack(std::span<const std::byte> bytes, const Attachments& attachments,
                                          bool sharing) {
  auto is_object = [](const Ref<Attachment>& one) { return one->kind() == Attachment::Kind::object; };
  if (place_.is_foreign && std::ranges::any_of(attachments, is_object))
    return Error(ErrorKind::invalid_argument,
                 "an object reference cannot be passed to another user's process; pass its value instead");
  return with_travellers(bytes, attachments, channel(), sharing, link_->peer_gpus(), lent_);
}

Result<Ref<Attachment>> Peer::store_if_oversize(std::span<const std::byte> bytes,
                                                const Attachments* attachments) const {
  constexpr std::size_t kHeaderBytes = 8 << 10, kReferenceBytes = 128;
  constexpr std::int64_t kRoomMs = 60'000;
  std::size_t size =
      bytes.size() + kHeaderBytes + (attachments != nullptr ? attachments->size() * kReferenceBytes : 0);
  if (size <= kMaxFrame || place_.is_foreign) return Ref<Attachment>();
  auto space = ObjectClient::get().reserve_now(bytes.size(), kRoomMs);
  if (!space && space.error().kind == ErrorKind::object_store_full) return space.error();
  if (!space) return Ref<Attachment>();
  space->write(0, bytes);
  return Ref<Attachment>::adopt(space->seal(bytes.size()).leave());
}

bool Peer::take_references(FrameView& view) {
  if (place_.is_foreign && (view.extras.outside || names_objects(view.bytes))) return false;
  attachments_ = std::make_unique<Attachments>();
  if (!lender_) lender_ = std::make_shared<LinkLender>(lane_, *this);
  if (!receive_travellers(view.bytes, *attachments_, lender_)) {
    attachments_ = nullptr;
    return false;
  }
  return true;
}

std::unique_ptr<Peer> Peer::calling(Lane& lane, std::unique_ptr<Link> link, const Endpoint& place,
                                    std::shared_ptr<const Interfaces> theirs) {
  bool cheap = link->flush_is_cheap();
  auto peer = std::unique_ptr<Peer>(new Peer(lane, std::move(link), false, cheap));
  peer->place_ = place;
  peer->has_dynamic_classes_ = theirs != nullptr && find_in(*theirs, kDynamicInterface) != nullptr;
  peer->theirs_ = std::move(theirs);
  return peer;
}

std::unique_ptr<Peer> Peer::serving(Lane& lane, std::unique_ptr<Link> link, bool is_foreign) {
  bool cheap = link->flush_is_cheap();
  auto peer = std::unique_ptr<Peer>(new Peer(lane, std::move(link), true, cheap));
  peer->place_.is_foreign = is_foreign;
  return peer;
}

std::byte* Peer::begin(std::size_t size, const char* what, std::optional<Error>* error) {
  if (size > kMaxFrame) {
    if (error != nullptr) {
      *error = Error(ErrorKind::invalid_argument,
                     fmt::format("{} of {} bytes exceeds the limit of {} bytes for one message: pass a "
                                 "reference from troupe::put, or split it into chunks",
                                 what, size, kMaxFrame));
    }
    return nullptr;
  }
  std::byte* to = link_->begin_frame(size);
  if (to == nullptr && error != nullptr) {
    *error =
        link_->closed()
            ? Error(ErrorKind::unavailable, "the link is closed: " + link_->close_reason())
            : Error(ErrorKind::overloaded,
                    fmt::format("the send buffer is full: {} bytes are waiting for the peer to read them",
                                link_->backlog()));
  }
  return to;
}

void Peer::end() {
  link_->end_frame();
  lane_.stream_written(*this);
}

void Peer::send(const std::vector<std::uint64_t>& frame) {
  if (!try_send(frame))
    does_not_read();  // an outcome that is not sent would leave its caller waiting for ever
}

bool Peer::try_send(const std::vector<std::uint64_t>& frame) {
  auto bytes = bytes_of(frame);
  std::byte* to = begin(bytes.size(), "a failure", nullptr);
  if (to == nullptr) return false;
  std::copy(bytes.begin(), bytes.end(), to);
  end();
  return true;
}

// ---- caller ----

bool Peer::call(Route& route, const CallRequest& request, std::span<const std::byte> args,
                std::span<const Hop> chain, CallState* state, const CallNumber* number,
                const Attachments* attachments) {
  CallHeader header;
  header.shares = shares();
  if (!header.shares && cheap_ && Devices::wanted()) [[unlikely]] {
    attach_for_devices();
    header.shares = shares();
  }
  if (number != nullptr) header.number = *number;
  header.actor = route.actor;
  header.incarnation = route.incarnation;
  header.method = request.method;
  header.one_way = state == nullptr;
  header.credit = request.credit;
  header.counts_bytes = true;
  header.trace = request.trace;
  if (request.deadline != 0) {
    std::int64_t left = (request.deadline - steady_ns() + 999'999) / 1'000'000;
    if (left <= UINT32_MAX) header.deadline_ms = static_cast<std::uint32_t>(std::max<std::int64_t>(left, 1));
  }
  auto refuse = [&](Error why) {
    if (state != nullptr)
      state->fail(std::move(why));
    else
      lane_.routes().tell_lost(route, chain, why);
  };
  std::uint32_t index = 0;
  if (state != nullptr) {
    if (free_head_ != 0) {
      index = free_head_ - 1;
    } else if (slots_.size() < kMostInFlight) {
      index = static_cast<std::uint32_t>(slots_.size());
      slots_.emplace_back();
      free_head_ = index + 1;
    } else {
      state->fail(Error(ErrorKind::overloaded,
                        fmt::format("the limit of {} calls in flight was reached", kMostInFlight)));
      return true;
    }
    header.id = index | static_cast<std::uint64_t>(slots_[index].generation) << 32;
  }
  std::optional<Writer> with_signature;
  if (has_dynamic_classes_ && request.type != nullptr && dynamic_classes() == nullptr) [[unlikely]] {
    std::string& signature = signatures_[request.type];
    if (signature.empty()) signature = codec_internal::format_signature(*request.type);
    encode_text(with_signature.emplace(), signature);
    with_signature->append(args.data(), args.size());
    args = with_signature->bytes();
  }
  Attachments with_outside;
  // Another C++ program may be of a release that does not reply if it cannot fetch the arguments.
  if (args.size() > kInlineResult && number == nullptr &&
      (theirs_ == nullptr || has_dynamic_classes_ || dynamic_classes() != nullptr)) [[unlikely]] {
    auto stored = store_if_oversize(args, attachments);
    if (!stored) {
      refuse(stored.error());
      return true;
    }
    if (*stored) {
      with_outside.push_back(std::move(*stored));
      if (attachments != nullptr)
        with_outside.insert(with_outside.end(), attachments->begin(), attachments->end());
      attachments = &with_outside;
      header.extras.outside = true;
      args = {};
    }
  }
  std::vector<std::byte> with_refs;
  if (attachments != nullptr) {
    header.extras.refs = true;
    auto packed = pack(args, *attachments, header.shares);
    if (!packed) {
      refuse(packed.error());
      return true;
    }
    with_refs = std::move(*packed);
    args = with_refs;
  }
  note_size(args.size());
  std::size_t size = call_size(args.size(), chain.size(), number != nullptr);
  std::optional<Error> error;
  std::byte* to = begin(size, "a call with arguments", &error);
  if (to == nullptr) {
    if (attachments != nullptr) take_back(args, lent_);
    if (size <= kMaxFrame && (link_->closed() || link_->backlog() == 0)) return false;
    refuse(std::move(*error));
    return true;
  }
  write_call(to, size, header, args, chain);
  end();
  lane_.peer_busy(*this);
  if (state == nullptr) {
    lane_.routes().tell_sent(route, request, chain);
    return true;
  }
  Slot& slot = slots_[index];
  free_head_ = slot.next_free;
  slot.state = Ref<CallState>::share(state);
  slot.route = &route;
  slot.conversion = request.result_conversion;
  slot.is_released = false;
  slot.awaits_receipt = attachments != nullptr;
  state->in_flight.peer = this;
  state->in_flight.id = header.id;
  ++in_flight_;
  ++route.in_flight;
  if (call_lost.fires()) link_->close("a fault point lost a call");
  return true;
}

Peer::Slot* Peer::find(std::uint64_t id) {
  std::uint32_t index = slot_of(id);
  if (index >= slots_.size()) return nullptr;
  Slot& slot = slots_[index];
  return slot.state && slot.generation == id >> 32 ? &slot : nullptr;
}

void Peer::free_slot(std::uint32_t index) {
  Slot& slot = slots_[index];
  ++slot.generation;
  slot.next_free = free_head_;
  free_head_ = index + 1;
  --in_flight_;
}

void Peer::abandon(CallState& state) {
  std::uint64_t id = state.in_flight.id;
  Slot* slot = find(id);
  if (slot == nullptr || slot->state.get() != &state) return;
  Route& route = *slot->route;
  slot->state = nullptr;
  state.in_flight.peer = nullptr;
  // A late reply finds another generation.
  free_slot(slot_of(id));
  uncancelled_.push_back(id);
  say_rest();
  lane_.routes().call_ended(route);
}

void Peer::grant(const CallState& state, std::uint32_t credit) {
  std::size_t size = short_size();
  if (std::byte* to = begin(size, "credit", nullptr)) {
    write_credit(to, size, state.in_flight.id, credit);
    end();
  } else {
    does_not_read();
  }
}

void Peer::probe(const CallState& state, std::span<const Hop> path) {
  std::size_t size = probe_size(path.size());
  if (std::byte* to = begin(size, "a probe", nullptr)) {  // else the next one
    write_probe(to, size, state.in_flight.id, path);
    end();
  }
}

void Peer::spent(std::uint32_t slot) {
  unsaid_.push_back(slot);
  say_rest();
}

void Peer::say_rest() {
  std::size_t size = short_size();
  auto cancel = uncancelled_.begin();  // Their order decides which calls the callee may still run.
  while (!unsaid_.empty() || cancel != uncancelled_.end()) {
    std::byte* to = begin(size, "a notification", nullptr);
    if (to == nullptr) {
      lane_.peer_busy(*this);  // when the backlog has moved on
      break;
    }
    if (cancel != uncancelled_.end()) {
      write_cancel(to, size, *cancel++);
    } else {
      write_spent(to, size, unsaid_.back());
      unsaid_.pop_back();
    }
    end();
  }
  uncancelled_.erase(uncancelled_.begin(), cancel);
}

// What must be told cannot be: the end of the link tells.
void Peer::does_not_read() {
  if (link_->closed()) return;
  link_->close(fmt::format("the peer is not reading: {} bytes are pending", link_->backlog()));
  lane_.peer_busy(*this);
}

void Peer::on_reply(const FrameView& view) {
  Slot* slot = find(view.call.id);
  if (slot == nullptr) {  // abandoned
    if (view.call.id != kNobody) return;
    if (view.kind == FrameKind::gone)
      lane_.routes().ended_there(*this, error_.actor, error_.incarnation);
    else
      lane_.routes().tell_refused(error_.actor, error_);
    return;
  }
  if (slot->conversion != nullptr && !view.is_converted) [[unlikely]]
    return on_converted_reply(view, *slot);
  if (view.kind == FrameKind::item) {
    Ref<CallState> state = slot->state;
    try {
      Reader reader(view.bytes, attachments_.get());
      state->take_item(reader);
    } catch (...) {
      lane_.routes().abandon(*state, codec_error(ErrorKind::internal, "a stream item could not be decoded"));
    }
    return;
  }
  Ref<CallState> state = std::move(slot->state);
  slot->state = nullptr;
  Route& route = *slot->route;
  free_slot(slot_of(view.call.id));
  state->in_flight.peer = nullptr;
  if (view.kind == FrameKind::value) {
    note_size(view.bytes.size());
    Reader reader(view.bytes, attachments_.get());
    state->finish_from(reader);
  } else if (view.kind == FrameKind::gone) {
    lane_.routes().gone(route.actor, error_.incarnation, std::move(state), error_);
  } else {
    lane_.routes().answer_failed(std::move(state), std::move(error_));
    error_ = Error();
  }
  lane_.routes().call_ended(route);
}

// The caller cannot miss a field that its build does not know, so a result needs no consent to lose it.
void Peer::on_converted_reply(FrameView view, Slot& slot) {
  bool ends_stream = view.kind == FrameKind::value && slot.state->items();
  view.is_converted = true;
  if (ends_stream || (view.kind != FrameKind::value && view.kind != FrameKind::item)) return on_reply(view);
  auto bytes = slot.conversion->convert(view.bytes, true, attachments_.get());
  if (!bytes) {
    std::string why = "the method has run, but its result cannot be read: " + bytes.error().message;
    return lane_.routes().abandon(*slot.state, Error(ErrorKind::mismatch, std::move(why)));
  }
  view.bytes = *bytes;
  on_reply(view);
}

std::vector<Ref<CallState>> Peer::in_flight_of(const Route& route) const {
  std::vector<Ref<CallState>> out;
  for (const Slot& slot : slots_) {
    if (slot.state && slot.route == &route) out.push_back(slot.state);
  }
  std::sort(out.begin(), out.end(),
            [](const auto& a, const auto& b) { return a->in_flight.call < b->in_flight.call; });
  return out;
}

std::vector<std::pair<std::uint64_t, Ref<CallState>>> Peer::take_in_flight() {
  std::vector<std::pair<std::uint64_t, Ref<CallState>>> out;
  for (Slot& slot : slots_) {
    if (slot.state) out.emplace_back(slot.state->in_flight.call, std::move(slot.state));
    slot.state = nullptr;
  }
  in_flight_ = 0;
  slots_.clear();
  free_head_ = 0;
  std::sort(out.begin(), out.end(), [](const auto& a, const auto& b) { return a.first < b.first; });
  return out;
}

// ---- frames that come ----

void Peer::on_frame(std::span<const std::byte> frame) {
  FrameView view;
  if (!parse_frame(frame, view, chain_, error_)) {
    link_->blame("the peer sent a frame that is not a well-formed message");
    return;
  }
  if (view.extras.refs) [[unlikely]] {
    if (!take_references(view)) return link_->blame("the peer sent invalid references");
    if (view.extras.outside) {
      auto bytes = outside_bytes(*attachments_);
      if (bytes) {
        view.bytes = bytes->bytes;
        outside_ = bytes->owner;
      } else if (view.kind == FrameKind::call) {
        refuse_call(view, FrameKind::failure, bytes.error());
        view.kind = FrameKind::unknown;
      } else {
        view.kind = FrameKind::failure;
        error_ = bytes.error();
      }
      attachments_->erase(attachments_->begin());
    }
    dispatch(view);
    attachments_ = nullptr;
    outside_ = nullptr;
    return;
  }
  dispatch(view);
}

void Peer::dispatch(const FrameView& view) {
  switch (view.kind) {
    case FrameKind::call:
      if (serves_)
        on_call(view);
      else
        link_->blame("the peer sent a call on a link that carries calls the other way");
      return;
    case FrameKind::value:
    case FrameKind::failure:
    case FrameKind::gone:
    case FrameKind::item:
      if (!serves_) on_reply(view);
      return;
    case FrameKind::release:
      if (Slot* slot = serves_ ? nullptr : find(view.call.id)) slot->awaits_receipt = false;
      [[fallthrough]];
    case FrameKind::credit:
    case FrameKind::probe:
    case FrameKind::cancel: {
      std::uint32_t slot = slot_of(view.call.id);
      if (!serves_ || slot >= serving_.size()) return;
      Invocation* call = serving_[slot];
      if (call == nullptr || call->id != view.call.id) return;
      if (view.kind == FrameKind::credit) {
        call->grant(view.credit);
      } else if (view.kind == FrameKind::probe) {
        call->cell->probed(*call, chain_);
      } else if (view.kind == FrameKind::release) {
        call->is_released = !call->pausable();  // A stream would wait for its reader forever.
        (void)send_release(view.call.id);
      } else {
        forget(*call);
        call->cell->cancel(*call);
      }
      return;
    }
    case FrameKind::spent:
      return lent_.spent(view.slot);
    case FrameKind::unknown:
      return;  // from a later version of the schema
  }
}

// ---- the end ----

void Peer::tell_of_fault() const {
  static std::atomic<std::uint64_t> faults{0};
  static thread_local RateLimit limit(5);
  std::uint64_t number = faults.fetch_add(1) + 1, dropped = 0;
  if (!limit.pass(std::chrono::steady_clock::now(), dropped)) return;
  std::string with = serves_ ? "from a caller" : "to process " + to_string(place_.process);
  log(Level::warning, fmt::format("a link {} was closed: {} (link fault {} in this process)", with,
                                  link_->close_reason(), number));
}

void Peer::lost() {
  if (link_->peer_at_fault()) tell_of_fault();
  if (!serves_) {
    lane_.routes().link_lost(*this, link_->close_reason());
    return;
  }
  // Nobody waits for these any more.
  auto calls = std::move(serving_);
  serving_.clear();
  for (Invocation* call : calls) {
    if (call == nullptr) continue;
    call->peer = nullptr;
    if (!call->is_released) call->cell->cancel(*call);
  }
}

void Peer::shutdown(const std::string& why) {
  for (auto& [number, state] : take_in_flight()) state->fail(Error(ErrorKind::cancelled, why));
  for (Invocation* call : serving_) {
    if (call != nullptr) call->peer = nullptr;
  }
  serving_.clear();
  link_->flush();
  link_->close(why);
}

}  // namespace troupe
