#include "actors/serve/model/linked_worker.h"

#include <fmt/core.h>

#include <nlohmann/json.hpp>
#include <set>
#include <thread>

#include "actors/serve/protocol/bad_request.h"
#include "actors/serve/protocol/packed_values.h"
#include "actors/serve/protocol/plain.h"
#include "troupe/metrics.h"
#include "troupe/text.h"

namespace troupe::serve {
namespace {

constexpr auto kLoadPollInterval = std::chrono::milliseconds(5);
// The successor of a broken replica may be waiting for its resources.
constexpr std::chrono::milliseconds kBrokenDrain = std::chrono::seconds(20);
constexpr auto kShutdownLimit = std::chrono::seconds(9);
constexpr std::uint32_t kDefaultConcurrency = 1024;

class LinkedWorker final : public Worker {
 public:
  LinkedWorker(std::unique_ptr<Worker> worker, const ModelOptions& options, OnPeerCall on_peer_call)
      : worker_(std::move(worker)),
        name_(options.deployment),
        limits_(options.limits),
        link_(std::make_shared<Link>(std::move(on_peer_call))) {
    link_->connect(worker_->pipe());
  }

  ~LinkedWorker() override {
    auto is_over = [this] {
      Link::State state = link_->state();
      return state.is_closed || hangs(state);
    };
    link_->drain(has_ended_ ? std::min(limits_.drain, kBrokenDrain) : limits_.drain, is_over);
    // The link stays open, because the shutdown code may call other members.
    if (stops_) link_->ask_to_stop();
    for (auto end = Link::Clock::now() + kShutdownLimit; stops_ && !is_over() && Link::Clock::now() < end;)
      std::this_thread::sleep_for(kLoadPollInterval);
    link_->close();
  }
  LinkedWorker(const LinkedWorker&) = delete;
  LinkedWorker& operator=(const LinkedWorker&) = delete;

  void load(std::uint32_t max_concurrency, const std::stop_token& unwanted) {
    for (auto end = Link::Clock::now() + limits_.load; description_.empty();) {
      std::this_thread::sleep_for(kLoadPollInterval);
      Link::State state = link_->state();
      description_ = state.description;
      if (!state.failure.empty()) throw_failure(Error(ErrorKind::actor_died, state.failure));
      if (state.is_closed)
        throw_lost(state.is_actor_lost, "exited while it loaded the model; see the server log");
      if (unwanted.stop_requested())
        throw_failure(Error(ErrorKind::cancelled, "the replica is no longer needed"));
      if (Link::Clock::now() > end)
        throw_lost(false, fmt::format("timed out after {} (load_timeout)", text::format_limit(limits_.load)));
    }
    auto described = nlohmann::json::parse(description_);
    stops_ = described.value("stops", false);
    operations_ = described.at("operations").get<std::set<std::string>>();
    link_->set_max_concurrency(
        described.value("concurrency", max_concurrency > 0 ? max_concurrency : kDefaultConcurrency));
    link_->set_ready(true);
  }

  const Signature& signature() const override { return worker_->signature(); }
  bool is_near() const override { return worker_->is_near(); }
  std::optional<Link::Clock::time_point> last_start() override { return worker_->last_start(); }
  std::string node() const override { return worker_->node(); }
  bool generates() const override { return worker_->generates(); }
  ListFiles written_files() const override { return worker_->written_files(); }
  std::shared_ptr<Engine> engine() const override { return link_; }

  bool has_ended() override {
    if (has_ended_ || worker_->has_ended()) return true;
    Link::State state = link_->state();
    std::string why = state.failure;
    if (hangs(state))
      why = fmt::format("a cancelled request has not returned within {} (hang_timeout)",
                        text::format_limit(limits_.hang));
    if (why.empty() && !state.is_closed) return false;
    if (!why.empty()) std::printf("%s: replacing a replica: %s\n", name_.c_str(), why.c_str());
    telemetry::tell_end("a replica of " + name_, why.empty() ? "its process exited" : why, true);
    if (!state.is_actor_lost) worker_->expect_successor();
    has_ended_ = true;
    return true;
  }

  // Only tests of a version use these two. A streamed response is cancelled after its first part.
  Values predict(const Values& inputs) override {
    if (asks_for_description(inputs)) return to_values(Response{description_});
    if (!operations_.contains(is_plain(inputs) ? "http" : "infer")) return worker_->predict(inputs);
    if (!is_plain(inputs))
      return unpack_values(
          next_part(*link_->start({.path = "", .body = pack_values(inputs), .head = "infer"})).data);
    Request request = to_request(inputs);
    EnginePart part =
        next_part(*link_->start({.path = "", .body = request.body, .head = to_link_head(request)}));
    std::optional<std::uint64_t> length;
    Response response = from_link_head(part.head, length);
    response.body = std::move(part.data);
    return to_values(std::move(response));
  }

  void generate(const std::string& request, const OnChunk& on_piece) override {
    if (!operations_.contains("generate")) return worker_->generate(request, on_piece);
    std::unique_ptr<EngineCall> call = link_->start({.path = "", .body = request, .head = "generate"});
    for (EnginePart part = next_part(*call); part.state == EnginePart::State::more && on_piece(part.data);)
      part = next_part(*call);
  }

 private:
  bool hangs(const Link::State& state) const {
    return state.cancelled &&
           Link::Clock::now() > *state.cancelled + (state.is_warm ? limits_.hang : limits_.warmup);
  }

  [[noreturn]] static void throw_lost(bool is_actor_lost, const std::string& what) {
    if (is_actor_lost) throw ClusterFault(Error(ErrorKind::actor_died, "the replica's actor was lost"));
    throw_failure(Error(ErrorKind::actor_died, "the model's process " + what));
  }

  EnginePart next_part(EngineCall& call) const {
    std::optional<EnginePart> part =
        read_part(call, Link::Clock::now() + limits_.warmup, [] { return false; });
    if (!part)
      throw_lost(false,
                 fmt::format("timed out after {} (warmup_timeout)", text::format_limit(limits_.warmup)));
    if (part->status == 0) throw_lost(part->is_replica_lost, "exited");
    if (part->status == 200) return std::move(*part);
    FrameFailure failure = FrameFailure::read(part->head);
    if (failure.status < 500) throw BadRequest(failure.message);
    if (failure.is_programming_error) throw ProgrammingError(failure.message);
    throw_failure(Error(ErrorKind::actor_error, failure.message));
  }

  const std::unique_ptr<Worker> worker_;
  const std::string name_;
  const ProcessLimits limits_;
  const std::shared_ptr<Link> link_;
  std::string description_;
  std::set<std::string> operations_;
  bool stops_ = false;
  bool has_ended_ = false;
};

}  // namespace

WorkerPool::Make with_links(WorkerPool::Make make, const ModelOptions& options, OnPeerCall on_peer_call) {
  return [make = std::move(make), options, on_peer_call = std::move(on_peer_call)](
             const std::stop_token& unwanted) -> std::unique_ptr<Worker> {
    std::unique_ptr<Worker> worker = make(unwanted);
    if (!worker->pipe()) return worker;
    auto linked = std::make_unique<LinkedWorker>(std::move(worker), options, on_peer_call);
    linked->load(options.max_concurrency, unwanted);
    return linked;
  };
}

}  // namespace troupe::serve
