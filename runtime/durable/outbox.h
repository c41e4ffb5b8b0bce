// The calls that a durable actor's journaled methods make to durable actors. Each is written to the journal
// with the method that made it, is sent only when that is durable, and is repeated under the same number
// until its reply is durable too. So it takes effect exactly once, whichever side crashes.
//
// Owner: DurableActor. Thread: under the lock of the actor's lane.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <unordered_map>
#include <vector>

#include "runtime/call/encoded_call.h"
#include "runtime/call/route.h"
#include "runtime/durable/image.h"
#include "runtime/durable/records.h"

namespace troupe {

class Outbox {
 public:
  static constexpr std::size_t kWindow = 8192;                     // Calls in flight to one actor.
  static constexpr std::size_t kMaxBytes = std::size_t{64} << 20;  // Beyond this, the actor refuses calls.

  struct Journal {
    std::function<std::uint64_t(const CallRecord&)> add;  // Returns the record's position.
    std::function<void()> write;
  };
  // `caller` must differ from that of every other incarnation and actor. `name` is for the log.
  Outbox(Lane& lane, ActorId self, std::uint32_t incarnation, std::uint64_t caller, std::string name,
         Journal journal);
  ~Outbox();
  Outbox(const Outbox&) = delete;

  static bool is_temporary(const Error& why);  // A call that fails like this is sent again.

  struct Method {
    std::uint64_t key = 0;                       // It is 0 for a ping.
    const MethodSignature* signature = nullptr;  // It is null if the key says all about the types.
  };
  // Returns nothing if no durable actor can serve the request.
  std::optional<Method> method_of(const CallRequest& request);
  std::optional<bool> is_durable(ActorId target) const;  // Returns nothing if only the head knows.
  void note(ActorId target, bool is_durable);

  // ---- for the running method ----
  // Takes the call, unless this is a replay and the first run did not make it.
  bool add(ActorId target, Method method, std::unique_ptr<QueuedCall>& call, bool is_replaying);
  bool has_staged() const { return !staged_.empty(); }
  bool awaits_staged() const;
  void commit();  // Journals the calls that were added, after the record of the method that made them.
  // They become part of the next snapshot instead, and release_unjournaled() follows when that is durable.
  void commit_unjournaled();
  void release_unjournaled();
  // The method makes these calls again. Replies that had arrived before the position `end` are given at once.
  void expect(std::span<const std::uint64_t> sequences, std::uint64_t end);
  void end_method();

  void on_durable(std::uint64_t position);
  void close();  // The incarnation ends.
  // Adds the calls on which `awaited` depends, for the detection of deadlocks.
  void add_carriers(CallState& awaited, std::vector<CallState*>& calls) const;
  bool empty() const { return bytes_ == 0; }
  std::optional<Error> refusal() const;

  // ---- kept_messages.cpp ----
  // Keeps a message to the actor itself that has failed for good.
  void park(const MethodSignature& method, Bytes args, const std::string& why);
  bool may_keep_messages() const;  // It keeps some, or has some whose types may need a conversion.
  std::vector<ActorId> blocked_receivers() const;
  // A snapshot must follow these two.
  void retry_parked();
  void discard_undeliverable();  // It includes the queued messages that their receiver's build cannot take.
  void allow_dropping_fields();  // It concerns the calls that were loaded.

  // ---- recovery; these return false or nothing for inconsistent bytes ----
  void save(ImageWriter& to) const;
  bool load(ImageReader& from);
  void save_details(ImageWriter& to);  // What release 0.4 does not read.
  bool load_details(ImageReader& from);
  std::optional<std::uint64_t> load_call(std::span<const std::byte> record);  // Returns its sequence number.
  bool load_reply(std::uint64_t sequence, const JournalContents::Reply& reply);
  bool awaits_any(std::span<const std::uint64_t> sequences) const;  // One of these calls lacks its result.
  void start(std::uint64_t durable);  // Forgets the calls that have ended, and sends the others.

 private:
  struct Call;
  struct Target {
    bool is_durable = true;
    Route* route = nullptr;  // It is held from the first call on.
    std::deque<std::unique_ptr<Call>> calls;
    std::size_t sent = 0;    // The calls before this index have a carrier or a reply.
    Ref<EncodedCall> pause;  // The timer that follows a temporary failure.
    std::int64_t warned_at = 0;
    bool is_active = false;                         // It is in `active_`.
    std::string obstacle;                           // Why the latest attempt has failed, or an empty string.
    std::shared_ptr<std::optional<Error>> barrier;  // See QueuedCall. Each attempt has its own.
  };
  using SignatureNumbers = std::map<const MethodSignature*, std::uint64_t>;

  Call& enqueue(std::unique_ptr<Call> call);
  static void write_types(const Call& call, ImageWriter& to, SignatureNumbers& written);
  bool read_types(Call& call, ImageReader& from);
  std::unique_ptr<Call> read_call(ImageReader& from) const;
  Call* load_open_call(ImageReader& from);
  std::vector<const Call*> open_calls() const;
  static bool must_park(const Call& call);
  void park(std::unique_ptr<Call> call);
  std::vector<const Call*> parked_calls() const;
  void report_soon();
  void advance(ActorId id, Target& target);
  void send(Target& target, Call& call);
  void ended(Call& call, EncodedCall& carrier);
  void pause(ActorId id, Target& target, const Error& why);
  void retire(std::unique_ptr<Call> call);
  void forget_idle_targets();

  Lane& lane_;
  ActorId self_;
  std::uint32_t incarnation_;
  std::uint64_t caller_;
  std::string name_;
  Journal journal_;
  std::unordered_map<ActorId, Target> targets_;
  std::vector<ActorId> active_;  // The targets that have calls.
  std::map<std::pair<const ClassFace*, std::uint16_t>, std::optional<Method>> methods_;
  std::vector<std::unique_ptr<Call>> parked_;
  Ref<EncodedCall> report_;  // The timer of the next report about kept messages.
  SignatureNumbers journaled_signatures_;
  std::map<std::uint64_t, const MethodSignature*> loaded_signatures_;
  std::uint64_t discards_up_to_ = 0;  // A sequence number.
  std::vector<Call*> staged_, unjournaled_, expected_;
  std::vector<Call*> awaited_;                       // The running method's calls that have a future.
  std::unordered_map<std::uint64_t, Call*> loaded_;  // By sequence number, during recovery.
  std::uint64_t expected_end_ = 0, last_sequence_ = 0, durable_ = 0;
  std::size_t bytes_ = 0, sweep_at_ = 1024;
  bool is_started_ = false;
  std::shared_ptr<bool> is_open_ = std::make_shared<bool>(true);  // Continuations may outlive this.
};

}  // namespace troupe
