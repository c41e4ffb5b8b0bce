// Messages: the sends and receives of one rank that are under way, all at once and of any size, whatever the
// order in which the ranks have begun them.
//
// Each side announces with a note what it has called; the elements of small messages travel with it. Notes
// need no place at the receiver, so no order of calls keeps a connection from moving on. When a rank has both
// notes it knows whether the two calls fit, as its peer does; then the elements of large ones are sent.
//
// On GPUs, a send or receive blocks the stream until its peer runs too, so all ranks must launch their
// messages in one global order. They find it with Skeen's algorithm: both sides of a matched message propose
// a timestamp, the larger one is final, and a message is launched when no other message of this rank can get
// a smaller timestamp.
//
// Owner and thread: the communicator's. When the mesh has failed, give_up() is all that is left to do.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "runtime/group/check.h"
#include "runtime/group/mesh.h"
#include "runtime/group/submission.h"

namespace troupe {

class StreamPath;

class Messages {
 public:
  // Elements that travel with the note.
  static constexpr std::size_t kMaxBytes = 16 << 10;
  // Messages of one rank to another that are announced and have not ended: what a rank keeps for others is
  // bounded by it.
  static constexpr std::size_t kMaxAnnounced = 16;

  // `gpu` is null for CPU tensors.
  Messages(OpenMesh& mesh, int rank, int size, StreamPath* gpu = nullptr);
  ~Messages();

  // On a GPU: whether the message must not begin yet, because an unlaunched message uses the same elements
  // and one of the two writes them.
  bool conflicts(const Operation& operation) const;
  // Announces it. The error is one of this rank alone: there is no such peer.
  std::optional<Error> begin(Submission& message);
  // Goes on with what has arrived; true when some have ended.
  struct Ended {
    Submission what;
    std::optional<Error> error;
    Tensor to_launch;  // On a GPU: the contiguous elements. The caller launches the messages in this order.
  };
  bool take_ended(std::vector<Ended>& out);
  // Answers the notes that have arrived, without ending any message.
  void read_notes();

  bool empty() const { return open_ == 0; }
  std::int64_t deadline() const { return *deadlines_.begin(); }  // the earliest; of none: not defined
  // The one to blame for a failure: with one of these ranks, else the one whose deadline is the earliest.
  const Submission* blamed(const std::vector<int>& ranks) const;
  std::vector<Submission> give_up();

 private:
  struct Message;
  using Owned = std::unique_ptr<Message>;
  // Sends to one rank, or receives from it, in their order.
  struct Direction {
    std::deque<Owned> waiting, announced;
    std::deque<std::vector<std::byte>> early;  // notes of what this rank has not announced yet
    std::size_t open = 0;                      // announced and not ended
  };

  Direction& direction(bool sends, int peer) {
    return directions_[2 * static_cast<std::size_t>(peer) + (sends ? 1 : 0)];
  }
  void announce(Direction& direction);
  void arrived(OpenMesh::Note note);
  void meet(Direction& direction, const std::vector<std::byte>& note);
  void propose_order(Owned message);
  bool accept_order(int peer, const CheckHeader& proposal);
  bool take_next_launch(std::vector<Ended>& out);
  void stop_listening(Message& message);
  void retire(Owned message, Tensor to_launch, std::vector<Ended>& out);
  template <class F>
  void each(F f) const;

  OpenMesh& mesh_;
  const int rank_, size_;
  StreamPath* const gpu_;
  std::vector<Owned> unlaunched_;  // matched messages on a GPU
  std::int64_t clock_ = 0;         // the largest timestamp so far
  std::vector<Direction> directions_;
  std::vector<int> with_;                  // messages that have not ended, by peer
  std::vector<Owned> met_;                 // both sides are known
  std::size_t open_ = 0;                   // messages that have not ended
  std::multiset<std::int64_t> deadlines_;  // of these
};

}  // namespace troupe
