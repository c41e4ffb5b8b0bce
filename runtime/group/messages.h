// The concurrent sends and receives of one rank. They progress for any size, regardless of the order in which
// the ranks have started them.
//
// Each side announces its call with a note, which includes the elements of a small message. Notes need no
// posted receive buffer, so no order of calls blocks a connection. With both notes, each side knows whether
// the two calls match. The elements of a large message are sent after that.
//
// On GPUs, a send or receive blocks the stream until its peer runs too, so all ranks must launch their
// messages in one global order. They find it with Skeen's algorithm: both sides of a matched message propose
// a timestamp, the larger one is final, and a message is launched when no other message of this rank can get
// a smaller timestamp. A sending and a receiving half of send_recv that are adjacent in this order share a
// launch.
//
// Owner and thread: the communicator's. After the mesh has failed, only give_up() may be called.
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
  // The maximum size of the elements that are sent with the note.
  static constexpr std::size_t kMaxBytes = 16 << 10;
  // The limit of announced, unfinished messages from one rank to another. It bounds the receiver's buffers.
  static constexpr std::size_t kMaxAnnounced = 16;

  // `gpu` is null for CPU tensors.
  Messages(OpenMesh& mesh, int rank, int size, StreamPath* gpu = nullptr);
  ~Messages();

  // On a GPU: whether the message must not begin yet, because an unlaunched message uses the same elements
  // and one of the two writes them.
  bool conflicts(const Operation& operation) const;
  // Announces the message. Returns a local error if the peer does not exist.
  std::optional<Error> begin(Submission& message);
  struct Ended {
    Submission what;
    std::optional<Error> error;
    Tensor to_launch;  // On a GPU: the contiguous elements. The caller launches the messages in this order.
    bool joins_previous = false;  // It shares a launch with the previous message.
  };
  // Processes the data that has arrived, and returns whether any message has finished.
  bool take_ended(std::vector<Ended>& out);
  // Answers the notes that have arrived, without ending any message.
  void read_notes();

  bool empty() const { return open_ == 0; }
  std::int64_t deadline() const { return *deadlines_.begin(); }  // The earliest. Requires a message.
  // Returns the message to blame for a failure: one with a peer in `ranks`, or else the earliest to expire.
  const Submission* blamed(const std::vector<int>& ranks) const;
  std::vector<Submission> give_up();

 private:
  struct Message;
  using Owned = std::unique_ptr<Message>;
  // The sends to one rank, or the receives from it, in order.
  struct Direction {
    std::deque<Owned> waiting, announced;
    std::deque<std::vector<std::byte>> early;  // Notes for calls that this rank has not announced yet.
    std::size_t open = 0;                      // The announced, unfinished messages.
    bool has_launched = false;
  };

  Direction& direction(bool sends, int peer) {
    return directions_[2 * static_cast<std::size_t>(peer) + (sends ? 1 : 0)];
  }
  void announce(Direction& direction);
  void arrived(OpenMesh::Note note);
  void meet(Direction& direction, const std::vector<std::byte>& note);
  void propose_order(Owned message);
  bool accept_order(int peer, const CheckHeader& proposal);
  std::size_t size_of_next_launch();
  bool take_next_launch(std::vector<Ended>& out);
  void stop_listening(Message& message);
  void retire(Owned message, Tensor to_launch, std::vector<Ended>& out);
  template <class F>
  void each(F f) const;

  OpenMesh& mesh_;
  const int rank_, size_;
  StreamPath* const gpu_;
  std::vector<Owned> unlaunched_;   // matched messages on a GPU
  std::int64_t clock_ = 0;          // the largest timestamp so far
  std::int64_t held_since_ns_ = 0;  // The next launch waits for the other half of a send_recv.
  std::vector<Direction> directions_;
  std::vector<int> with_;                  // The number of unfinished messages by peer.
  std::vector<Owned> met_;                 // The messages for which both notes are known.
  std::size_t open_ = 0;                   // The number of unfinished messages.
  std::multiset<std::int64_t> deadlines_;  // Their deadlines.
};

}  // namespace troupe
