// One connection of a SocketMesh, and its messages in flight.
//
// A message is a header (tag, size) and a payload, which moves from the sender's memory to the receiver's.
// Messages arrive in the order in which both sides post them. A message without a posted receive stays in the
// socket, unless it is a note (mesh.h).
//
// Owner and thread: the mesh's. write() and read() never block. After an error, the mesh must be closed.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "core/auth/socket.h"
#include "runtime/group/mesh.h"

namespace troupe {

class RankSocket {
 public:
  using Transfers = OpenMesh::Transfers;
  struct Header {
    std::uint64_t tag, bytes;
  };
  struct Outgoing {
    Transfers* whose;
    Header header;
    const std::byte* from;
    std::size_t sent = 0;  // It includes the header.
  };
  struct Incoming {
    Transfers* whose;
    std::uint64_t tag;
    std::byte* to;
    std::size_t capacity;
  };

  RankSocket();

  // Both return whether they made progress.
  bool write();
  bool read(std::deque<OpenMesh::Note>& notes);  // Reads at most one message. Notes are added to `notes`.

  int rank = -1;
  Socket socket;
  std::vector<Outgoing> out;  // In sending order.
  std::vector<Incoming> in;
  bool listened = false;  // The mesh is waiting for notes.
  bool active = false;    // The mesh polls this socket.
  // The last state that epoll reported, until an operation on the socket shows otherwise.
  bool readable = true, writable = true;
  bool closing = false;  // The peer sends no more than the bytes that have arrived.
  // Errors:
  std::string lost;             // Why the connection was lost.
  std::uint64_t too_large = 0;  // The size of a message that exceeds its receive buffer.

 private:
  std::size_t receive(std::byte* to, std::size_t capacity);
  bool read_ahead();
  bool read_payload();
  bool begin_message();
  void end_message(std::deque<OpenMesh::Note>& notes);
  bool in_note() const { return in_message_ && header_.tag == OpenMesh::kNote; }
  std::byte* place() { return in_note() ? note_.data() : in.front().to; }

  std::unique_ptr<std::byte[]> ahead_;
  std::size_t begin_ = 0, end_ = 0;  // The unread range of `ahead_`.
  bool in_message_ = false;          // The header was read. The payload goes to in[0] or note_.
  Header header_{};
  std::size_t got_ = 0;  // The payload bytes received so far.
  std::vector<std::byte> note_;
};

}  // namespace troupe
