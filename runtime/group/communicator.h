// Communicator: one rank of one generation of a group. Carries out collectives and messages between ranks, in
// the order in which they were submitted.
//
//   Communicator group(options, exchange);
//   group.connect();                                  // every rank
//   group.all_reduce(gradients, ReduceOp::average).wait();
//
// All ranks call the same collectives in the same order; send and recv pair up by rank and order. Each begins
// with a check between the ranks (check.h): when they do not agree, all of them get the same
// invalid_argument, which names the ranks, nothing is changed, and the communicator goes on.
//
// A collective begins when all that was submitted before has ended, and what comes after waits for it. Sends
// and receives between two collectives are under way at once, so all ranks may submit theirs in any order
// before they wait for one.
//
// On a GPU, operations are queued on a stream after the caller's current work, in call order with those of
// all other communicators of that GPU (launch_queue.h). A second thread reports their completion.
//
// Everything else that fails breaks the communicator for good: a deadline that passed, a lost connection,
// abort(). The operation under way and all others, now and later, end with that error. After a deadline the
// error has the flight record of this rank as its cause, and what the records of all ranks show.
//
// A rank that ends or leaves takes nothing back of what it has done: an operation in which it did its part
// ends well. Those that still need it end with the reason (lose()).
//
// Owner: anybody. Any thread may call; operations run on a thread of the communicator's own, or, when nothing
// else is queued, on a thread that waits in run(). Tensors are kept alive until the operation has ended and
// must not be touched meanwhile. After an error outputs hold anything. The destructor aborts and waits.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <mutex>
#include <thread>

#include "core/auth/token.h"
#include "runtime/group/agreement.h"
#include "runtime/group/completion_check.h"
#include "runtime/group/data_path.h"
#include "runtime/group/exchange.h"
#include "runtime/group/flight_recorder.h"
#include "runtime/group/messages.h"
#include "runtime/group/operation.h"
#include "runtime/group/submission.h"
#include "runtime/group/work.h"

namespace troupe {

struct CommunicatorOptions {
  int rank = 0, size = 1;
  std::uint64_t generation = 1;
  std::string host = "127.0.0.1";  // the address of this machine that the other ranks reach
  std::optional<Token> token;      // the cluster's: proves the connections between several ranks
  Device device;                   // of its tensors: the CPU, or one GPU (NCCL)
  bool picks_gpu = false;          // Uses the first GPU that no other rank uses, instead of `device`'s index.
  std::string place;  // that no other rank may share; empty: none on a CPU, else the GPU's identity
  std::chrono::nanoseconds limit = std::chrono::minutes(5);  // of operations that give none
  // After a lost connection: how long abort() may take to bring a better reason than that.
  std::chrono::nanoseconds grace = std::chrono::milliseconds(100);
  // After a rank was lost: how long an operation that it took part in may stand still.
  std::chrono::nanoseconds standstill = std::chrono::seconds(1);
  // After a deadline: how long the records of other ranks are waited for.
  std::chrono::nanoseconds collecting = std::chrono::seconds(1);
  std::size_t most_queued = 4096;  // operations; more are refused as overloaded
  std::string numbering;           // Appended to errors that name ranks, if they are the ranks of a subgroup.
};

class Communicator;
class StreamPath;

// What split() makes of a rank: its communicator in the part, none where it is in no part, and the part's
// ranks as the whole group numbers them.
struct SubGroup {
  std::shared_ptr<Communicator> communicator;
  std::vector<int> ranks;
};

class Communicator {
 public:
  using Limit = std::chrono::nanoseconds;  // from now; zero: that of the options

  Communicator(CommunicatorOptions options, std::shared_ptr<Exchange> exchange);
  ~Communicator();
  Communicator(const Communicator&) = delete;

  int rank() const { return options_.rank; }
  int size() const { return options_.size; }
  const CommunicatorOptions& options() const { return options_; }
  // It is final when connect() has ended.
  Device device() const { return {options_.device.kind, device_index_.load()}; }

  // The first operation: meets the other ranks and connects to them.
  Work connect(Limit limit = {});

  Work barrier(Limit limit = {});
  // From the root's tensor to those of all.
  Work broadcast(Tensor tensor, int root, Limit limit = {});
  // Each element becomes the combination of that element of all ranks.
  Work all_reduce(Tensor tensor, ReduceOp op, Limit limit = {}) {
    return all_reduce(tensor, tensor, op, limit);
  }
  Work all_reduce(Tensor in, Tensor out, ReduceOp op, Limit limit = {});
  // The same, for the root alone; others may leave `out` undefined.
  Work reduce(Tensor in, Tensor out, ReduceOp op, int root, Limit limit = {});
  // Combines and deals out: `in` is as large as the outputs of all ranks together, which lie in it by rank.
  Work reduce_scatter(Tensor in, Tensor out, ReduceOp op, Limit limit = {});
  // `out` takes the inputs of all ranks, by rank. Inputs may differ in size.
  Work all_gather(Tensor in, Tensor out, Limit limit = {});
  Work gather(Tensor in, Tensor out, int root, Limit limit = {});   // `out` at the root alone
  Work scatter(Tensor in, Tensor out, int root, Limit limit = {});  // `in` at the root alone
  // From each to each: `counts[r]` elements of `in` go to rank r; none given: equal parts.
  Work all_to_all(Tensor in, Tensor out, std::vector<std::int64_t> counts = {}, Limit limit = {});
  Work send(Tensor tensor, int to, Limit limit = {});
  Work recv(Tensor tensor, int from, Limit limit = {});
  // Both at once; ends when both have. To and from this rank itself: copies.
  Work send_recv(Tensor in, int to, Tensor out, int from, Limit limit = {});

  // Cuts the group into parts: ranks with one color (0 or more) are together, ordered by key, then by rank.
  // Every rank calls it. Ends when the parts are connected. What breaks this communicator by abort(), or by
  // an operation that fails, breaks the parts as well; not the other way round.
  Work split(int color, int key, std::shared_ptr<SubGroup> out, Limit limit = {});

  Work submit(Operation operation);       // with a deadline of its own, or 0
  Result<void> run(Operation operation);  // the same, and waits; the quickest way for small ones

  // Ends when all earlier operations have been launched on the GPU, or have ended.
  Work launched();
  // Makes the calling thread's current stream wait for the launched operations. Does nothing on a CPU.
  Result<void> block_current_stream();

  // For a thread that is about to wait for `work`, one of this communicator's: carries it out itself, if it
  // is small, until `limit` (steady nanoseconds, 0: none) and for a short time at most.
  void help(const Work& work, std::int64_t limit);

  // Ends the operation under way and all others with `why`. Any thread; returns at once; the first one
  // counts.
  void abort(const Error& why);
  // Like abort(), but launched GPU operations may finish, and their data still reaches the other ranks.
  void leave(const Error& why);
  // For an owner that has another thread destroy the communicator: the process will not exit before NCCL has
  // flushed its data.
  void announce_destruction();
  // That rank has ended, or has left. Operations that need it end with `why`, here and in the parts; the one
  // under way, unless it still succeeds: the rank may have done its part. Any thread; returns at once.
  void lose(int rank, const Error& why);
  // Whether the reason of a loss says that the rank left by itself.
  static bool has_left_in_order(const Error& why);
  // Why it is broken; nothing while it is not.
  std::optional<Error> broken() const;
  RankReport report() const { return recorder_.report(); }

 private:
  using Item = Submission;
  struct Outcome {
    std::optional<Error> error;
    bool breaks = false;
    bool is_launched = false;  // It has been handed to the thread that watches the GPU.
  };

  Work copy(const Tensor& in, const Tensor& out);
  Item make_item(Operation operation, Item::Local local = Item::Local::no);
  std::optional<Work> refuse(std::size_t more) const;           // under the lock, as the next
  std::int64_t earliest_deadline(std::int64_t earliest) const;  // `earliest` or that of one queued
  void conclude(Item& item, Outcome outcome);
  void finish(Item& item, std::optional<Error> error, int waiting_for);

  // communicator_drive.cpp. Who is busy drives what is queued and under way:
  struct Turn {
    const Work* work = nullptr;      // until that has ended,
    std::int64_t until = INT64_MAX;  // or the time is over,
    bool may_block = true;           // or, if not so, something takes long
  };
  void loop();
  void drive(const Turn& turn);
  bool begin_next(bool may_block);
  void fail_all();
  bool is_small(const Operation& operation) const;  // under the lock, as the next
  bool has_work() const;                            // when nobody is busy
  void enqueue(Operation operation, Item::Local local = Item::Local::no);
  void call_thread();

  // communicator_run.cpp
  struct Collective {
    explicit Collective(Item what) : item(std::move(what)) {}
    Item item;
    bool begun = false;
    CheckHeader header;
    Tensor in;  // packed
    Plan plan;
  };
  bool go_on(const Turn& turn);
  std::optional<Outcome> execute(Collective& one, const Turn& turn);
  void begin_collective(Collective& one);
  Outcome finish_collective(Collective& one);
  bool elements_ride() const;
  Result<std::unique_ptr<DataPath>> make_path();
  Outcome connect_all(Item& item);  // communicator_connect.cpp
  Outcome split(Item& item);        // split.cpp
  // communicator_gpu.cpp
  struct Launched {
    Item item;
    StreamFence finished;
    std::vector<int> joined_peers;  // Of the messages that share its kernel, which needs all of them.
  };
  void record_producer(Operation& operation) const;
  bool may_wait(const char* timeout_message);
  bool wait_for_turn(const Item& item);
  bool wait_for_nccl(const std::function<bool()>& must_stop = {});
  bool wait_for_gpu(const Item& item);
  bool wait_for_launched(bool until_deadline);
  Outcome launch(Item& item, const std::function<bool()>& queue, const Tensor& packed_out,
                 std::vector<int> joined_peers = {});
  Outcome launch_message(std::span<Messages::Ended> ended);
  Outcome launch_self_copy(Item& item);
  // communicator_completion.cpp
  void watch_launched();
  std::optional<Error> await_kernel(const Launched& launched);
  std::optional<Error> lost_peer(const Operation& operation, const std::vector<int>& joined_peers);
  std::optional<Error> await_peers(const Item& item);
  std::optional<Error> reason_to_stop(const Item& item, std::int64_t& doomed_since, std::int64_t patience_ns);
  // communicator_messages.cpp
  void begin_messages();
  void begin_message(Item item);
  bool go_on_with_messages(const Turn& turn);
  bool adopt(const SubGroup& part);
  // communicator_failure.cpp
  std::optional<Error> begin(const Operation& operation);  // why it cannot
  void end(const Operation& operation);
  const Error* lost_to(int needed) const;  // under the lock, as the next
  const Error* lost_to_needed() const;
  const Error* likely_cause() const;  // of a peer's failure
  Outcome mesh_failure(const Item& item);
  Outcome path_failure(const Item& item);
  Error explain_lost_connection(Error error);
  Error late(const Item& item, const MeshFailure& failure);
  static Outcome outcome_of_exception(const Item& item);  // in a handler

  const CommunicatorOptions options_;
  const std::shared_ptr<Exchange> exchange_;
  FlightRecorder recorder_;
  std::unique_ptr<OpenMesh> mesh_;
  // Of whoever carries out an operation.
  std::unique_ptr<DataPath> path_;
  StreamPath* gpu_ = nullptr;  // the same, or null; set under the lock
  std::atomic<int> device_index_;
  const std::unique_ptr<CompletionCheck> completion_;  // null on a CPU
  std::unique_ptr<Agreement> agreement_;
  std::unique_ptr<Messages> messages_;    // null until it is connected
  std::optional<Collective> collective_;  // under way
  std::vector<std::byte> payload_;
  std::vector<Contribution> contributions_;

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Item> queue_;
  std::uint64_t collectives_ = 0;
  std::vector<std::uint64_t> sent_, received_;  // messages, by peer
  std::optional<Error> broken_;
  struct Part {
    std::weak_ptr<Communicator> communicator;
    std::vector<int> ranks;
    void lose(int rank, const Error& why) const;  // as the whole numbers it
  };
  std::vector<Part> parts_;
  struct Loss {
    int rank;
    Error why;
  };
  std::vector<Loss> lost_;
  std::optional<Error> death_in_parent_;  // of a rank outside of this part, which may make its peers give up
  std::int64_t death_in_parent_ns_ = 0;
  static constexpr int kEveryRank = -1;
  std::vector<int> needed_;       // by the operations under way
  std::int64_t deadline_ns_ = 0;  // of the operations under way, or an earlier one of those queued
  bool messaging_ = false;        // messages are under way: others may join them
  bool busy_ = false;             // somebody carries out operations
  std::size_t small_ = 0;         // bytes that ride with the check; 0: nobody helps here
  std::uint64_t helps_ = 0;       // by threads that waited
  bool dozes_ = false;            // the communicator's thread does, as such threads see to small operations
  bool called_ = false;           // and is to come all the same
  int wary_ = 0, wariness_ = 1;   // so many helps before it dozes again, and how many the last mistake cost
  bool connected_ = false;
  bool stopping_ = false;
  bool leaving_ = false;  // `broken_` was set by leave() or by the destructor
  std::deque<Launched> launched_;
  std::int64_t launched_deadline_ns_ = INT64_MAX;  // not later than the earliest of `launched_`
  std::condition_variable launched_changed_;
  bool stops_watching_ = false;
  std::thread watcher_;
  std::mutex late_mutex_;  // The ranks exchange their records only once.
  std::optional<Error> late_;
  std::future<void> loop_ended_;
  std::thread thread_;
};

}  // namespace troupe
