// One worker of a job on this node, from the wish for it until nothing of it is left.
//
// waiting → launched → running → registered, and from each to ended; from launched and running back to
// waiting when its start failed for a moment. `ended` comes when the process was reaped with its group and
// its channel and output were read to their ends, or when it could not be started.
//
// Owner: AgentState, shared with tasks on the loop. Thread: the control thread.
#pragma once

#include <capnp/message.h>
#include <sys/types.h>

#include <functional>
#include <memory>
#include <optional>
#include <unordered_map>
#include <vector>

#include "core/control/last_reply.h"
#include "core/control/rpc.h"
#include "core/protocol/cluster.capnp.h"
#include "runtime/agent/error_excerpt.h"
#include "runtime/agent/start_retry.h"
#include "runtime/agent/starter.h"

namespace troupe {

class WorkerProcess : public std::enable_shared_from_this<WorkerProcess> {
 public:
  enum class Stage { waiting, launched, running, registered, ended };
  struct Placed {
    std::uint64_t actor;
    std::uint32_t incarnation;
  };
  // Of its standard output or error. A line may be told before it is finished (line_reader.h).
  struct Line {
    std::string_view text;
    bool is_error, finished;
  };
  using OnLine = std::function<void(WorkerProcess&, const Line&)>;
  using OnEnd = std::function<void(WorkerProcess&, const Error&)>;

  WorkerProcess(Executor& loop, std::uint64_t process, std::uint64_t job, bool light, std::string label,
                OnLine line, OnEnd end);
  ~WorkerProcess() noexcept(false) = default;

  const std::uint64_t process, job;
  const bool light;
  const std::string label;  // for people and the log: "12 Trainer"
  std::vector<unsigned> gpus;
  std::int64_t gpu_units = 0;  // its share of each
  std::int64_t cpu_units = 0;
  int threads = 0;                     // It applies if cpu_units is 0.
  std::vector<int> cpus;               // that it is pinned to; empty: it is not
  std::vector<std::string> variables;  // Of its actor, in addition to those of the job.
  bool is_durable = false;             // One of its actors is.
  bool shared = true;                  // the classes of all its actors are: it may be of another build
  bool is_refused = false;             // It was not started, because this node cannot run the job's program.
  bool limits_memory = true;           // Otherwise, the memory that its actors request only places them.
  bool wanted = false;  // its start was asked for: once, though all its actors may leave before it comes
  struct Hosted {
    std::uint32_t incarnation = 0;
    std::uint64_t memory = 0;  // bytes it asked for
  };
  std::unordered_map<std::uint64_t, Hosted> actors;
  StartRetry start_retry;                                 // of processes that had no room; the job's to use
  std::function<void(pid_t)> kill_group;                  // set by the job
  kj::Maybe<wire::JobClient::Client> client;              // once registered: what its session is opened with
  std::unique_ptr<capnp::MallocMessageBuilder> endpoint;  // a wire::Endpoint, once an actor of it is alive

  Stage stage() const { return stage_; }
  pid_t pid() const { return pid_; }
  bool over() const { return stage_ == Stage::ended; }
  bool dying() const { return ending_.has_value() || exited_; }

  void launched(Starter::Ends ends, wire::WorkersAgent::Client host);
  bool unborn() const { return stage_ == Stage::running && !ending_; }  // it has not registered
  Error no_room();                                                      // what it said before it ended
  void wait_again();  // no process came of it, or one that ended before it had registered
  void started(pid_t pid);
  void registered(wire::Worker::Client worker);
  void new_session(wire::Session::Client session);
  void keep(wire::Endpoint::Reader where);  // the first one: they differ in the lane only

  // Asks for a sign of life, if it does not owe one still; for how many calls before this one it has owed it.
  // Those between which it got no processor do not count.
  int ask_for_life();

  // A worker that is ending is not paused, because it would be killed before it has written everything.
  void set_output_paused(bool is_paused);
  // Takes what it has written so far, an unfinished last line too.
  kj::Promise<void> flush_output();

  // Sends the placement on, now or when the worker has registered.
  void place(const std::vector<wire::Placement::Reader>& placements);
  kj::Promise<void> destroy(const std::vector<Placed>& actors);

  // Ends it; `why` is what callers hear instead of how it ended.
  void kill(Error why);
  // The same in order: its destructors and exit handlers run before, for kFarewell at most.
  void end(Error why);
  void could_not_start(Error why);
  void exited(int wait_status);  // reaped
  kj::Promise<void> when_over() { return over_.addBranch(); }

 private:
  void line(const Line& line);
  void send_places();
  void channel_ended();
  void stream_ended();
  void finish();
  Error how_it_ended() const;

  Executor& loop_;
  OnLine on_line_;
  OnEnd on_end_;
  Stage stage_ = Stage::waiting;
  std::uint64_t launch_ = 0;  // number of the newest; what the streams of earlier ones tell is of no interest
  pid_t pid_ = 0;
  kj::Maybe<kj::Own<RpcConnection>> channel_;
  kj::Maybe<wire::Worker::Client> worker_;
  std::unique_ptr<Lines> out_, err_;
  int open_streams_ = 0;                                              // channel, out, err
  std::vector<std::unique_ptr<capnp::MallocMessageBuilder>> unsent_;  // placements
  bool is_output_paused_ = false;
  int unanswered_ = 0;
  LastReply<wire::Worker::PingResults> last_ping_;
  std::uint64_t ran_ = 0;  // its main thread, in nanoseconds, when it was last looked at
  ErrorExcerpt last_errors_;
  std::optional<Error> ending_;
  bool exited_ = false;
  int wait_status_ = 0;
  kj::Own<kj::PromiseFulfiller<void>> tell_over_;
  kj::ForkedPromise<void> over_;
};

}  // namespace troupe
