#include "actors/serve/replica/place_replicas.h"

#include "actors/serve/protocol/bad_request.h"
#include "actors/serve/replica/replica.h"
#include "troupe/errors.h"
#include "troupe/runtime.h"

namespace troupe::serve {
namespace {

using namespace std::chrono_literals;

constexpr auto kLook = 100ms;

[[noreturn]] void rethrow(const ActorError& error) {
  if (error.error().type.find("BadRequest") != std::string::npos) throw BadRequest(error.error().message);
  if (error.error().type.find("ActorDied") != std::string::npos)
    throw_failure(Error(ErrorKind::actor_died, error.error().message));
  throw error;
}

// An actor with the model. It ends with this object, and with the gateway.
class PlacedReplica final : public Worker {
 public:
  PlacedReplica(const ModelVersion& version, const ActorOptions& where, const ModelOptions& options,
                const std::stop_token& unwanted)
      : patience_(options.patience), replica_(spawn<Replica>(where)), end_(replica_.ended()) {
    try {
      signature_ = wait_for(replica_.call<&Replica::load>(version.record, options), unwanted);
      is_near_ = wait_for(replica_.call<&Replica::machine>(), unwanted) == this_machine();
    } catch (...) {
      (void)replica_.kill();
      throw;
    }
  }
  ~PlacedReplica() override { (void)replica_.kill(); }
  PlacedReplica(const PlacedReplica&) = delete;
  PlacedReplica& operator=(const PlacedReplica&) = delete;

  const Signature& signature() const override { return signature_; }
  bool has_ended() override { return has_died_ || end_.ready(); }
  bool is_near() const override { return is_near_; }

  Values predict(const Values& inputs) override {
    try {
      return replica_.with(CallOptions().deadline(patience_)).call<&Replica::predict>(inputs).get();
    } catch (const ActorError& error) {
      rethrow(error);
    } catch (const ActorDied&) {
      has_died_ = true;  // the head may tell later
      throw;
    } catch (const DeadlineExceeded&) {
      // It may never come back to the next one.
      has_died_ = true;
      throw;
    }
  }

  void generate(const std::string& request, const OnPiece& on_piece) override {
    try {
      auto pieces = replica_.call<&Replica::generate>(request);
      while (auto piece = pieces.next())
        if (!on_piece(*piece)) return;
    } catch (const ActorError& error) {
      rethrow(error);
    }
  }

 private:
  // For a place in the cluster, and for models that take long.
  template <class R>
  static R wait_for(Future<R> answer, const std::stop_token& unwanted) {
    while (!answer.wait_for(kLook))
      if (unwanted.stop_requested())
        throw_failure(Error(ErrorKind::cancelled, "the replica is no longer needed"));
    return answer.get();
  }

  std::chrono::milliseconds patience_;
  Handle<Replica> replica_;
  Future<Error> end_;
  bool has_died_ = false, is_near_ = false;
  Signature signature_;
};

}  // namespace

WorkerPool::Make place_replicas(const ModelVersion& version, const Deployment& deployment,
                                const ModelOptions& options) {
  ActorOptions where;
  where.cpus(deployment.cpus).gpus(deployment.gpus).node(deployment.node);
  if (deployment.memory > 0) where.memory(deployment.memory);
  return [version, where, options](const std::stop_token& unwanted) {
    return std::make_unique<PlacedReplica>(version, where, options, unwanted);
  };
}

}  // namespace troupe::serve
