// RankSocket: one connection of a SocketMesh, and the messages that are under way on it.
//
// A message is a header (tag, size) and bytes, from the sender's memory and into the receiver's. Those of one
// connection arrive in the order in which both sides name them; what nobody waits for yet stays in the
// socket, but for notes (mesh.h).
//
// Owner and thread: the mesh's. write() and read() take no time. After an error only the mesh's end is left.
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
    std::size_t sent = 0;  // with the header
  };
  struct Incoming {
    Transfers* whose;
    std::uint64_t tag;
    std::byte* to;
    std::size_t room;
  };

  RankSocket();

  // Whether anything moved.
  bool write();
  bool read(std::deque<OpenMesh::Note>& notes);  // one message at most; notes are put there

  int rank = -1;
  Socket socket;
  std::vector<Outgoing> out;  // in their order
  std::vector<Incoming> in;
  bool listened = false;  // notes are waited for
  bool active = false;    // the mesh looks at it
  // What epoll told last; until the socket says otherwise.
  bool readable = true, writable = true;
  bool closing = false;  // the other side sends no more than is there
  // Errors:
  std::string lost;             // why the connection is
  std::uint64_t too_large = 0;  // bytes of a message that does not fit into its place

 private:
  std::size_t receive(std::byte* to, std::size_t room);
  bool read_ahead();
  bool read_payload();
  bool begin_message();
  void end_message(std::deque<OpenMesh::Note>& notes);
  bool in_note() const { return in_message_ && header_.tag == OpenMesh::kNote; }
  std::byte* place() { return in_note() ? note_.data() : in.front().to; }

  std::unique_ptr<std::byte[]> ahead_;
  std::size_t begin_ = 0, end_ = 0;  // of what was read ahead
  bool in_message_ = false;          // its header was read; in[0] is its place, or note_
  Header header_{};
  std::size_t got_ = 0;  // of its bytes
  std::vector<std::byte> note_;
};

}  // namespace troupe
