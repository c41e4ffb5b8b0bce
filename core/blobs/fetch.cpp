#include "core/blobs/fetch.h"

#include <fmt/core.h>

#include <algorithm>
#include <random>
#include <vector>

#include "core/config/find_cluster.h"
#include "core/control/kj_error.h"
#include "core/control/rpc.h"

namespace troupe {
namespace {

constexpr std::size_t kMaxNodesTried = 8;
constexpr auto kNodeTimeout = 2 * kj::SECONDS, kHeadTimeout = 60 * kj::SECONDS;  // For each response.

auto read_piece(ControlLoop& loop, wire::BlobStore::Client& from, const std::string& blob, std::uint64_t at,
                kj::Duration timeout) {
  auto request = from.readRequest();
  request.setBlob(blob.c_str());
  request.setAt(at);
  kj::Promise<capnp::Response<wire::BlobStore::ReadResults>> answer = request.send();
  return loop.timer().timeoutAfter(timeout, kj::mv(answer)).wait(loop.scope());
}

Result<void> copy_blob(ControlLoop& loop, wire::BlobStore::Client from, const std::string& blob,
                       const BlobDirectory& to, kj::Duration timeout,
                       const std::function<bool()>& is_canceled) {
  auto writer = to.write();
  if (!writer) return writer.error();
  for (std::uint64_t at = 0;;) {
    if (is_canceled && is_canceled()) return Error(ErrorKind::cancelled, "the download was canceled");
    auto answer = read_piece(loop, from, blob, at, timeout);
    auto bytes = answer.getBytes();
    if (auto done = writer->add({bytes.asChars().begin(), bytes.size()}); !done) return done.error();
    at += bytes.size();
    if (answer.getLast()) break;
  }
  auto came = writer->end();
  if (!came) return came.error();
  if (*came != blob) return Error(ErrorKind::mismatch, fmt::format("blob {} is corrupt on the head", blob));
  return {};
}

std::vector<Address> some_nodes(ControlLoop& loop, wire::Door::Client& head) {
  std::vector<Address> out;
  auto answer = head.adminRequest().send().getAdmin().nodesRequest().send().wait(loop.scope());
  for (auto node : answer.getNodes())
    if (node.getAlive() && node.getObjectsPort() != 0)
      out.push_back({node.getAddress(), node.getObjectsPort(), {}});
  std::shuffle(out.begin(), out.end(), std::minstd_rand(std::random_device()()));
  out.resize(std::min(out.size(), kMaxNodesTried));
  return out;
}

bool fetch_from_node(ControlLoop& loop, const Address& node, const std::string& blob, const BlobDirectory& to,
                     const std::function<bool()>& is_canceled) try {
  auto token = cluster_token(false);
  if (!token || !token->claim().empty()) return false;  // Only the head has the blobs of users.
  auto connection =
      loop.timer().timeoutAfter(kNodeTimeout, rpc_connect(loop, node, *token)).wait(loop.scope());
  auto store = connection->bootstrap().castAs<wire::NodeDoor>().blobsRequest().send().getStore();
  return static_cast<bool>(copy_blob(loop, store, blob, to, kNodeTimeout, is_canceled));
} catch (const kj::Exception&) {
  return false;  // The node lacks the blob, or is unreachable.
}

}  // namespace

Result<void> fetch_blob(ControlLoop& loop, wire::Door::Client& head, const std::string& blob,
                        const BlobDirectory& to, const std::function<bool()>& is_canceled) {
  auto store = head.blobsRequest().send().getStore();
  bool is_large = read_piece(loop, store, blob, BlobDirectory::kPiece, kHeadTimeout).getBytes().size() > 0;
  if (is_large) {
    for (const Address& node : some_nodes(loop, head))
      if (fetch_from_node(loop, node, blob, to, is_canceled)) return {};
  }
  return copy_blob(loop, store, blob, to, kHeadTimeout, is_canceled);
}

}  // namespace troupe
