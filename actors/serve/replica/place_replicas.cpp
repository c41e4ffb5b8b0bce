#include "actors/serve/replica/place_replicas.h"

#include <fmt/core.h>

#include <thread>

#include "actors/serve/protocol/bad_request.h"
#include "actors/serve/replica/remote_engine.h"
#include "troupe/errors.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;

constexpr auto kPlacementPollInterval = 100ms;
constexpr auto kUnloading = 10s;

void throw_if_unwanted(const std::stop_token& unwanted) {
  if (unwanted.stop_requested())
    throw_failure(Error(ErrorKind::cancelled, "the replica is no longer needed"));
}

std::unique_ptr<Reservation> reserve(const ReplicaNeeds& needs, SpareReservations& spare,
                                     std::chrono::milliseconds timeout, const std::stop_token& unwanted) try {
  std::unique_ptr<Reservation> own;
  for (auto end = Reservation::Clock::now() + timeout; Reservation::Clock::now() < end;) {
    throw_if_unwanted(unwanted);
    if (auto kept = spare.take(needs)) return kept;
    if (!own) own = std::make_unique<Reservation>(needs);
    if (own->wait_until_placed(kPlacementPollInterval)) return own;
  }
  throw_failure(no_capacity(needs, timeout));
} catch (const Failure& failure) {
  throw ClusterFault(failure.error());
}

// A replica whose process has ended leaves its actor to its successor, so that other work cannot take its
// resources.
class Handover {
 public:
  Handover() { vacated_.set_keeping(true); }

  void announce() { ++announced_; }
  void leave(std::unique_ptr<Reservation> reservation) {
    vacated_.put(std::move(reservation));
    --announced_;
  }

  // Returns null if no actor is left. An actor is left within kUnloading after its requests have finished.
  std::unique_ptr<Reservation> take(const ReplicaNeeds& needs, const std::stop_token& unwanted) {
    for (;; std::this_thread::sleep_for(kPlacementPollInterval / 10)) {
      const bool is_coming = announced_ > 0;
      if (auto vacated = vacated_.take(needs); vacated || !is_coming) return vacated;
      throw_if_unwanted(unwanted);
    }
  }

 private:
  SpareReservations vacated_;
  std::atomic<int> announced_{0};
};

class PlacedReplica final : public Worker {
 public:
  PlacedReplica(std::unique_ptr<Reservation> reservation, std::shared_ptr<SpareReservations> spare,
                std::shared_ptr<Handover> handover, std::chrono::milliseconds request_timeout)
      : reservation_(std::move(reservation)),
        spare_(std::move(spare)),
        handover_(std::move(handover)),
        request_timeout_(request_timeout) {}

  ~PlacedReplica() override {
    if (engine_) engine_->drain(drain_timeout_, [this] { return reservation_->has_ended(); });
    // The old model must have freed its memory before the actor loads another one.
    bool is_reusable = !has_died_ && (has_successor_ || spare_->is_keeping()) &&
                       actor().call<&Replica::unload>().wait_for(kUnloading);
    if (!is_reusable) reservation_.reset();
    if (has_successor_) handover_->leave(std::move(reservation_));
    spare_->put(std::move(reservation_));
  }
  PlacedReplica(const PlacedReplica&) = delete;
  PlacedReplica& operator=(const PlacedReplica&) = delete;

  void load(const std::string& record, const ModelOptions& options, const std::stop_token& unwanted) try {
    // The actor enforces these limits itself, and may have to restart the model's process within a call.
    call_timeout_ = kMaxLoadExtension * options.limits.load + options.limits.warmup + options.limits.hang;
    is_near_ = reservation_->location().machine == this_machine();
    auto loaded = actor().with(CallOptions().timeout(call_timeout_)).call<&Replica::load>(record, options);
    while (!loaded.wait_for(kPlacementPollInterval)) {
      has_died_ = unwanted.stop_requested();  // Only killing the actor interrupts the load.
      throw_if_unwanted(unwanted);
    }
    signature_ = loaded.get();
    ReplicaState state = actor().with(CallOptions().timeout(call_timeout_)).call<&Replica::state>().get();
    generates_ = state.generates;
    if (state.has_pipe) pipe_ = std::bind_front(open_remote_pipe, actor());
    drain_timeout_ = options.limits.drain;
    if (!state.has_engine) return;
    if (state.max_concurrency == 0)
      throw_failure(Error(ErrorKind::actor_error, "the engine exited after its start"));
    engine_ = std::make_shared<RemoteEngine>(actor(), state.max_concurrency);
  } catch (const ActorDied& lost) {
    throw ClusterFault(lost.error());
  }

  const Signature& signature() const override { return signature_; }
  bool has_ended() override {
    if (engine_ && !has_died_) poll_engine();
    return has_died_ || reservation_->has_ended();
  }
  bool generates() const override { return generates_; }
  std::shared_ptr<Engine> engine() const override { return engine_; }
  OpenPipe pipe() const override { return pipe_; }
  ListFiles written_files() const override {
    return [actor = actor()] { return actor.call<&Replica::written_files>().get(); };
  }
  void expect_successor() override {
    if (!std::exchange(has_successor_, true)) handover_->announce();
  }
  bool is_near() const override { return is_near_; }
  std::string node() const override { return reservation_->location().node; }

  std::optional<Reservation::Clock::time_point> last_start() override {
    auto eviction = reservation_->eviction();
    if (!eviction) return std::nullopt;
    return eviction->noticed + eviction->left - std::min(eviction->left / 2, request_timeout_ + 1s);
  }

  Values predict(const Values& inputs) override {
    try {
      return actor().with(CallOptions().timeout(call_timeout_)).call<&Replica::predict>(inputs).get();
    } catch (const Failure&) {
      rethrow();
    }
  }

  void generate(const std::string& request, const OnChunk& on_piece) override {
    try {
      auto pieces = actor().call<&Replica::generate>(request);
      while (auto piece = pieces.next())
        if (!on_piece(*piece)) return;
    } catch (const Failure&) {
      rethrow();
    }
  }

 private:
  const Handle<Replica>& actor() const { return reservation_->actor(); }

  // The actor restarts its engine, so that the replica keeps its resources.
  void poll_engine() try {
    if (state_.valid() && !state_.ready()) return;
    if (state_.valid()) {
      ReplicaState state = state_.get();
      engine_->set_ready(state.max_concurrency > 0);
      has_died_ = state.has_failed;  // The pool then loads a replica itself, and learns why that fails.
    }
    state_ = actor().with(CallOptions().timeout(call_timeout_)).call<&Replica::state>();
  } catch (const Failure&) {
    has_died_ = true;
  }

  // Throws the exception that the model has thrown in the actor.
  [[noreturn]] void rethrow() {
    try {
      throw;
    } catch (const ActorError& failure) {
      const Error& error = failure.error();
      auto is = [&](const char* type) { return error.type == type; };
      if (is("troupe::serve::BadRequest")) throw BadRequest(error.message);
      if (is("troupe::serve::ProgrammingError")) throw ProgrammingError(error.message);
      if (is("troupe::ActorDied")) throw_failure(Error(ErrorKind::actor_died, error.message));
      if (!is("troupe::Unavailable")) throw;
      has_died_ = true;  // The pool then loads a replica itself, and learns why that fails.
      throw_failure(Error(ErrorKind::unavailable, error.message));
    } catch (const Failure& failure) {
      // The actor enforces the model's limits itself, so these concern the actor. The head may report it
      // later.
      ErrorKind kind = failure.kind();
      if (kind != ErrorKind::actor_died && kind != ErrorKind::deadline_exceeded &&
          kind != ErrorKind::unavailable)
        throw;
      has_died_ = true;
      throw ClusterFault(failure.error());
    }
  }

  std::unique_ptr<Reservation> reservation_;
  std::shared_ptr<SpareReservations> spare_;
  std::shared_ptr<Handover> handover_;
  std::chrono::milliseconds request_timeout_;
  std::chrono::milliseconds call_timeout_{0};
  bool has_died_ = false;
  bool has_successor_ = false;
  bool is_near_ = false;
  OpenPipe pipe_;
  Signature signature_;
  bool generates_ = false;
  std::shared_ptr<Engine> engine_;
  std::chrono::milliseconds drain_timeout_{0};
  Future<ReplicaState> state_;
};

}  // namespace

Error no_capacity(const ReplicaNeeds& needs, std::chrono::milliseconds load_timeout) {
  return Error(ErrorKind::resource_exhausted,
               fmt::format("no node had free resources for a replica ({}) within {} (load_timeout)",
                           needs.describe(), text::format_limit(load_timeout)));
}

WorkerPool::Make place_replicas(const ModelVersion& version, const Deployment& deployment,
                                const ModelOptions& options,
                                const std::shared_ptr<SpareReservations>& spare) {
  return [record = version.record, needs = ReplicaNeeds::of(deployment), options, spare,
          handover = std::make_shared<Handover>(),
          timeout = std::chrono::milliseconds(deployment.timeout_ms)](const std::stop_token& unwanted) {
    std::unique_ptr<Reservation> reservation = handover->take(needs, unwanted);
    if (!reservation) reservation = reserve(needs, *spare, options.limits.load, unwanted);
    auto replica = std::make_unique<PlacedReplica>(std::move(reservation), spare, handover, timeout);
    replica->load(record, options, unwanted);
    return replica;
  };
}

}  // namespace troupe::serve
