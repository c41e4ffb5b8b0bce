// Bulk data from a peer: both ends of an object transfer, and the messages between the ranks of a group. The
// first eight bytes of an input select the reader, and the rest arrives on its socket.
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <string>
#include <vector>

#include "runtime/group/rank_socket.h"
#include "runtime/objects/transfer/bytes.h"
#include "tests/fuzz/memory_file.h"
#include "tests/fuzz/target.h"

namespace troupe::fuzz::transfer_target {
namespace {

constexpr std::size_t kObjectBytes = 96;

// The peer has sent `bytes` and will send no more.
struct Connection {
  explicit Connection(std::span<const std::uint8_t> bytes) {
    std::array<int, 2> ends{};
    require(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) == 0, "sockets can be created");
    own = UniqueFd(ends[0]);
    peer = UniqueFd(ends[1]);
    (void)::send(peer.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    ::shutdown(peer.get(), SHUT_WR);
    require(bool(prepare_pull_socket(own.get())), "the socket can be prepared");
  }

  UniqueFd own;
  UniqueFd peer;
};

void pull_object(Connection connection) {
  std::vector<std::byte> object(kObjectBytes);
  Filling filling;
  auto received = receive_object(connection.own.get(), {}, {object.data(), object.size()}, filling);
  require(filling.state().bytes <= kObjectBytes, "the progress is within the object");
  if (!received) return;
  mark_accepted();
  require(filling.state().bytes == kObjectBytes, "a transfer succeeds only with the whole object");
}

void serve_object(Connection connection, std::uint64_t from) {
  static const MemoryFile arena(std::string(kObjectBytes, 'x'));
  static const UniqueFd file(::open(arena.path().c_str(), O_RDONLY | O_CLOEXEC));
  if (send_object(connection.own.get(), {file.get(), 0, kObjectBytes}, from)) mark_accepted();
}

void receive_from_rank(Connection connection) {
  std::vector<std::byte> small(8);
  std::vector<std::byte> large(kObjectBytes);
  RankSocket::Transfers transfers{.under_way = 2};
  RankSocket rank;
  rank.socket = Socket(std::move(connection.own));
  rank.in = {{&transfers, 1, small.data(), small.size()}, {&transfers, 5, large.data(), large.size()}};
  rank.listened = true;
  rank.closing = true;
  std::deque<OpenMesh::Note> notes;
  while (rank.lost.empty() && rank.too_large == 0 && rank.read(notes)) {
  }
  require(transfers.under_way >= 0 && transfers.under_way + transfers.ended == 2, "a message ends once");
  for (const OpenMesh::Note& note : notes)
    require(note.bytes.size() <= OpenMesh::kMostOfNote, "a note is within its limit");
  if (transfers.ended == 2) mark_accepted();
}

template <class Header>
std::string message_of(const Header& header, std::size_t payload = 0) {
  return std::string(reinterpret_cast<const char*>(&header), sizeof header) + std::string(payload, 'x');
}

}  // namespace

void run(std::span<const std::uint8_t> input) {
  if (input.size() < 8) return;
  Connection connection(input.subspan(8));
  if (input[0] % 3 == 0)
    pull_object(std::move(connection));
  else if (input[0] % 3 == 1)
    serve_object(std::move(connection), input[1]);
  else
    receive_from_rank(std::move(connection));
}

std::vector<Input> seeds() {
  auto selector = [](std::uint64_t reader) { return message_of(reader); };
  std::string size = message_of(PullHead{PullHead::size, 0, kObjectBytes, 0});
  using Header = RankSocket::Header;
  return {input_of(selector(0) + size + message_of(PullHead{PullHead::data, 0, 64, 0}, 64) +
                   message_of(PullHead{PullHead::data, 0, 0, 64}) +
                   message_of(PullHead{PullHead::data, 0, 32, 64}, 32) +
                   message_of(PullHead{PullHead::end, 0, 0, kObjectBytes})),
          input_of(selector(0) + size + message_of(PullHead{PullHead::failed, 0, 8, 0}, 8)),
          input_of(selector(1) + message_of(std::uint64_t{0}) + message_of(std::uint64_t{0})),
          input_of(selector(1 + (kObjectBytes << 8))),
          input_of(selector(2) + message_of(Header{5, kObjectBytes}, kObjectBytes) +
                   message_of(Header{OpenMesh::kNote, 16}, 16) + message_of(Header{1, 8}, 8))};
}

const bool kIsRegistered = register_target({"transfer", run, seeds});

}  // namespace troupe::fuzz::transfer_target
