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
  Outbox(Lane& lane, ActorId self, std::uint64_t caller, std::string name, Journal journal);
  ~Outbox();
  Outbox(const Outbox&) = delete;

  static bool is_temporary(const Error& why);  // A call that fails like this is sent again.

  // Returns the key of the request's method, 0 for a ping, and nothing if no durable actor can serve it.
  std::optional<std::uint64_t> key_of(const CallRequest& request);
  std::optional<bool> is_durable(ActorId target) const;  // Returns nothing if only the head knows.
  void note(ActorId target, bool is_durable);

  // ---- for the running method ----
  // Takes the call, unless this is a replay and the first run did not make it.
  bool add(ActorId target, std::uint64_t key, std::unique_ptr<QueuedCall>& call, bool is_replaying);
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

  // ---- recovery; these return false or nothing for inconsistent bytes ----
  void save(ImageWriter& to) const;
  bool load(ImageReader& from);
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
    bool is_active = false;  // It is in `active_`.
  };

  Call& enqueue(std::unique_ptr<Call> call);
  Call* read_call(ImageReader& from);
  void advance(ActorId id, Target& target);
  void send(Target& target, Call& call);
  void ended(Call& call, EncodedCall& carrier);
  void pause(ActorId id, Target& target, const Error& why);
  void retire(const Call& call);
  void forget_idle_targets();

  Lane& lane_;
  ActorId self_;
  std::uint64_t caller_;
  std::string name_;
  Journal journal_;
  std::unordered_map<ActorId, Target> targets_;
  std::vector<ActorId> active_;  // The targets that have calls.
  std::map<std::pair<const ClassFace*, std::uint16_t>, std::optional<std::uint64_t>> keys_;
  std::vector<Call*> staged_, unjournaled_, expected_;
  std::vector<Call*> awaited_;                       // The running method's calls that have a future.
  std::unordered_map<std::uint64_t, Call*> loaded_;  // By sequence number, during recovery.
  std::uint64_t expected_end_ = 0, last_sequence_ = 0, durable_ = 0;
  std::size_t bytes_ = 0, sweep_at_ = 1024;
  bool is_started_ = false;
  std::shared_ptr<bool> is_open_ = std::make_shared<bool>(true);  // Continuations may outlive this.
};

}  // namespace troupe
