#include "core/blobs/cluster_blobs.h"

#include <fmt/core.h>

#include <functional>

#include "core/blobs/fetch.h"
#include "core/config/head_connection.h"
#include "core/control/kj_error.h"
#include "core/control/loop.h"
#include "core/os/signals.h"
#include "core/protocol/blobs.capnp.h"

namespace troupe {
namespace {

using Store = wire::BlobStore::Client;
using Work = std::function<Result<void>(wire::Door::Client&, ControlLoop&)>;

// Runs on a separate thread, because the caller's thread may already have an event loop.
Result<void> with_head(const std::optional<std::string>& address, const Work& work) {
  Result<void> out;
  thread_without_signals([&] {
    try {
      ControlLoop loop;
      auto head = find_head(loop, address).wait(loop.scope());
      auto door = head->bootstrap().castAs<wire::Door>();
      out = work(door, loop);
    } catch (const kj::Exception& failure) {
      out = error_of(failure);
    }
  }).join();
  return out;
}

Result<void> send(const BlobDirectory& from, const std::string& blob, Store& store, ControlLoop& loop) {
  auto upload = store.addRequest().send().getUpload();
  for (std::uint64_t at = 0;;) {
    auto piece = from.read_piece(blob, at);
    if (!piece) return piece.error();
    auto write = upload.writeRequest();
    write.setBytes({reinterpret_cast<const kj::byte*>(piece->data()), piece->size()});
    write.send().wait(loop.scope());
    at += piece->size();
    if (piece->size() < BlobDirectory::kPiece) break;
  }
  std::string came = upload.endRequest().send().wait(loop.scope()).getBlob();
  if (came != blob)
    return Error(ErrorKind::mismatch, fmt::format("blob {} is corrupt on this machine", blob));
  return {};
}

}  // namespace

Result<void> ClusterBlobs::fetch(const std::string& blob) const {
  here_.collect_hourly();
  return with_head(head_, [&](wire::Door::Client& head, ControlLoop& loop) {
    return fetch_blob(loop, head, blob, here_);
  });
}

Result<void> ClusterBlobs::share(const std::string& name, const std::vector<std::string>& blobs) const {
  return with_head(head_, [&](wire::Door::Client& head, ControlLoop& loop) -> Result<void> {
    Store store = head.blobsRequest().send().getStore();
    auto fill = [&](auto list) {
      for (unsigned i = 0; i < list.size(); ++i) list.set(i, blobs[i].c_str());
    };
    auto keep = store.keepRequest();
    keep.setName(name.c_str());
    fill(keep.initBlobs(static_cast<unsigned>(blobs.size())));
    keep.send().wait(loop.scope());
    auto ask = store.missingRequest();
    fill(ask.initBlobs(static_cast<unsigned>(blobs.size())));
    auto missing = ask.send().wait(loop.scope());
    for (auto blob : missing.getBlobs())
      if (auto sent = send(here_, blob, store, loop); !sent) return sent;
    here_.collect_hourly();
    return {};
  });
}

Result<void> ClusterBlobs::unshare(const std::string& name) const {
  return with_head(head_, [&](wire::Door::Client& head, ControlLoop& loop) -> Result<void> {
    Store store = head.blobsRequest().send().getStore();
    auto drop = store.dropRequest();
    drop.setName(name.c_str());
    drop.send().wait(loop.scope());
    return {};
  });
}

}  // namespace troupe
