// One end of a link as the call plane sees it. On the caller's side: the table of calls in flight. On the
// callee's: the invocations whose reply goes back here. A link carries calls in one direction only.
//
// Owner: the lane. Thread: under its baton.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "core/base/ref.h"
#include "core/codec/buffer.h"
#include "core/link/link.h"
#include "runtime/call/call_request.h"
#include "runtime/call/directory.h"
#include "runtime/call/frame.h"
#include "runtime/call/interface.h"
#include "runtime/objects/lending.h"

namespace troupe {

class CallState;
class Invocation;
class Lane;
class LinkLender;
struct Route;

class Peer final : private Link::Sink {
 public:
  static constexpr std::uint32_t kMostInFlight = 1 << 20;
  static constexpr std::size_t kFramesPerRead = 512;  // of a link, before others have their turn

  // `theirs`: what the other end's classes are, if it is of another build, whose methods go by name.
  static std::unique_ptr<Peer> calling(Lane& lane, std::unique_ptr<Link> link, const Endpoint& place,
                                       std::shared_ptr<const Interfaces> theirs = nullptr);
  // A foreign caller is another user, so no object crosses the link.
  static std::unique_ptr<Peer> serving(Lane& lane, std::unique_ptr<Link> link, bool is_foreign = false);
  ~Peer();

  // ---- for the lane ----
  std::size_t receive(std::size_t most) {
    if (!unsaid_.empty() || !uncancelled_.empty()) [[unlikely]]
      say_rest();
    return link_->receive(*this, most);
  }
  void receive_all() {
    while (receive(kFramesPerRead) > 0) {
    }
  }
  void flush() { link_->flush(); }
  bool prepare_sleep() { return link_->prepare_sleep(); }
  void cancel_sleep() { link_->cancel_sleep(); }
  void on_ready(bool may_have_ended) { link_->on_ready(may_have_ended); }
  bool is_drained() const {
    return !cheap_ && link_->is_drained() && unsaid_.empty() && uncancelled_.empty();
  }
  bool closed() const { return link_->closed(); }
  // Something may lie there that woke nobody. A socket wakes its lane.
  bool is_unread() const { return !listed && cheap_; }
  int descriptor() const { return link_->descriptor(); }
  bool serves() const { return serves_; }
  bool wants_reading() const { return serves_ || in_flight_ > 0 || lent_.size() > 0 || link_->backlog() > 0; }
  bool flush_is_cheap() const { return cheap_; }
  std::uint32_t in_flight() const { return in_flight_; }
  std::size_t backlog() const { return link_->backlog(); }
  void lost();  // the link has closed and was taken out of the lane
  void drop(const std::string& why) { link_->close(why); }    // what it still brings is not listened to
  const Endpoint& place() const { return place_; }            // of a calling peer
  const Interfaces* theirs() const { return theirs_.get(); }  // null: it is of this build
  bool has_dynamic_classes() const { return has_dynamic_classes_; }  // See dynamic_classes.h.
  void shutdown(const std::string& why);                             // the lane ends
  std::string check() const;  // what is wrong with its table, or nothing

  // ---- caller ----
  // False: the link is ending and took nothing; its loss will be told soon, and the call may wait for that.
  bool call(Route& route, const CallRequest& request, std::span<const std::byte> args,
            std::span<const Hop> chain, CallState* state, const CallNumber* number = nullptr,
            const Attachments* attachments = nullptr);
  // Its node's object store is also this process's.
  bool shares() const;
  void abandon(CallState& state);  // takes it out and tells the callee
  // Asks the callee to run the route's calls even if this link ends. Returns how many of those with a number
  // below `limit` would still be lost when all bytes have been sent. It may be repeated.
  std::size_t release(const Route& route, std::uint64_t limit);
  std::size_t unsent_bytes() const;  // As backlog(), but with those that the kernel holds.
  void grant(const CallState& state, std::uint32_t credit);
  void probe(const CallState& state,
             std::span<const Hop> path);  // of those that wait, the last for this call
  void spent(std::uint32_t slot);         // what the other side has lent goes back
  std::vector<Ref<CallState>> in_flight_of(const Route& route) const;  // oldest first
  // All calls in flight, oldest first; the table is empty afterwards.
  std::vector<std::pair<std::uint64_t, Ref<CallState>>> take_in_flight();

  // ---- callee ----
  void reply(Invocation& call, Writer& result);
  void reply(Invocation& call, std::span<const std::byte> result);
  void reply(Invocation& call, FrameKind kind, const Error& error);
  void item(Invocation& call, Writer& value);
  void forget(Invocation& call);
  void tell_end(ActorId actor, std::uint32_t incarnation);  // of one that was called from there

  // The lane's bookkeeping.
  std::uint64_t serial = 0;
  bool listed = false, dirty = false, armed = false;

 private:
  struct Slot {
    Ref<CallState> state;
    Route* route = nullptr;  // stays while calls of it are in flight
    const ValueConversion* conversion =
        nullptr;  // For the result and the items of a callee with other types.
    std::uint32_t generation = 0;
    std::uint32_t next_free = 0;
    bool is_released = false;
    bool awaits_receipt = false;  // The call has references, which only this process keeps alive on the way.
  };

  static constexpr std::uint64_t kNobody = ~std::uint64_t{0};  // the number in a failure that answers no call
  static constexpr std::size_t kMostUnread = 64 << 10;         // bytes, before ends of actors are not told
  static constexpr std::size_t kInlineResult = 64 << 10;       // larger ones go through the object store
  static constexpr std::uint32_t slot_of(std::uint64_t id) { return static_cast<std::uint32_t>(id); }

  Peer(Lane& lane, std::unique_ptr<Link> link, bool serves, bool cheap);
  void on_frame(std::span<const std::byte> frame) override;
  void dispatch(const FrameView& view);
  void on_call(const FrameView& view);
  void refuse_call(const FrameView& view, FrameKind kind, Error error);
  void on_reply(const FrameView& view);
  void on_converted_reply(FrameView view, Slot& slot);
  // Takes over what the frame refers to; false: it lies. Readers of view.bytes see the message's own bytes.
  bool take_references(FrameView& view);
  // Puts a message that no frame can hold into an object. Returns null if it fits, or if there is no store.
  Result<Ref<Attachment>> store_if_oversize(std::span<const std::byte> bytes,
                                            const Attachments* attachments) const;
  Result<std::vector<std::byte>> pack(std::span<const std::byte> bytes, const Attachments& attachments,
                                      bool sharing);
  void write_value(FrameKind kind, Invocation& call, std::span<const std::byte> bytes,
                   std::unique_ptr<Attachments> attachments, const char* what);
  void not_sent(FrameKind kind, Invocation& call, const Error& why);
  std::uint64_t channel();
  void note_size(std::size_t bytes) const;
  std::byte* begin(std::size_t size, const char* what, std::optional<Error>* error);
  void end();
  void send(const std::vector<std::uint64_t>& frame);
  bool try_send(const std::vector<std::uint64_t>& frame);  // false: there is no room
  bool send_release(std::uint64_t id);                     // false: there is no room
  void does_not_read();
  void say_rest();
  Slot* find(std::uint64_t id);
  void free_slot(std::uint32_t index);
  void tell_of_fault() const;

  Lane& lane_;
  std::unique_ptr<Link> link_;
  bool serves_, cheap_;
  Endpoint place_;
  std::shared_ptr<const Interfaces> theirs_;
  bool has_dynamic_classes_ = false;
  std::map<const codec_internal::MethodType*, std::string> signatures_;  // Of the calls to dynamic classes.
  std::vector<Slot> slots_;
  std::uint32_t free_head_ = 0, in_flight_ = 0;  // free_head_: index + 1
  std::vector<Invocation*> serving_;             // by the slot in the caller's number
  HopList chain_;
  Error error_;
  std::uint64_t channel_ = 0;                 // names the references sent on this link; 0: none were
  std::unique_ptr<Attachments> attachments_;  // of the frame that is being read, if it has any
  std::shared_ptr<const void> outside_;       // keeps its bytes
  LentMemory lent_;
  std::shared_ptr<LinkLender> lender_;  // of what the other side has lent
  // The link had no room for these words: slots that are spent, calls that were given up.
  std::vector<std::uint32_t> unsaid_;
  std::vector<std::uint64_t> uncancelled_;
};

}  // namespace troupe
