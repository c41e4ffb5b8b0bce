#include "core/blobs/blob_servant.h"

#include <optional>
#include <string>
#include <vector>

#include "core/blobs/blob_directory.h"
#include "core/blobs/blob_worker.h"
#include "core/control/kj_error.h"

namespace troupe {
namespace {

std::vector<std::string> strings(capnp::List<capnp::Text>::Reader from) {
  std::vector<std::string> out;
  for (auto one : from) out.emplace_back(one.begin(), one.size());
  return out;
}

}  // namespace

class BlobServant::UploadServant final : public wire::Upload::Server {
 public:
  explicit UploadServant(std::shared_ptr<BlobWorker> store) : store_(std::move(store)) {}

  kj::Promise<void> write(WriteContext context) override {
    auto bytes = context.getParams().getBytes();
    std::string copy(bytes.asChars().begin(), bytes.size());
    context.releaseParams();
    return store_
        ->run<bool>([writer = writer_, copy = std::move(copy)](BlobDirectory& directory) -> Result<bool> {
          if (!*writer) {
            auto begun = directory.write();
            if (!begun) return begun.error();
            *writer = std::move(*begun);
          }
          if (auto done = (*writer)->add(copy); !done) return done.error();
          return true;
        })
        .ignoreResult();
  }
  kj::Promise<void> end(EndContext context) override {
    return store_
        ->run<std::string>([writer = writer_](BlobDirectory& directory) -> Result<std::string> {
          return *writer ? (*writer)->end() : directory.add("");
        })
        .then([context](const std::string& blob) mutable { context.getResults().setBlob(blob.c_str()); });
  }

 private:
  std::shared_ptr<BlobWorker> store_;
  std::shared_ptr<std::optional<BlobWriter>> writer_ = std::make_shared<std::optional<BlobWriter>>();
};

BlobServant::BlobServant(std::string user) : store_(std::make_shared<BlobWorker>(std::move(user))) {}
BlobServant::~BlobServant() noexcept(false) = default;

kj::Promise<void> BlobServant::missing(MissingContext context) {
  auto asked = strings(context.getParams().getBlobs());
  return store_
      ->run<std::vector<std::string>>([asked](BlobDirectory& directory) -> Result<std::vector<std::string>> {
        std::vector<std::string> out;
        for (const std::string& blob : asked)
          if (!directory.has(blob)) out.push_back(blob);
        return out;
      })
      .then([context](const std::vector<std::string>& found) mutable {
        auto out = context.getResults().initBlobs(static_cast<unsigned>(found.size()));
        for (unsigned i = 0; i < out.size(); ++i) out.set(i, found[i].c_str());
      });
}

kj::Promise<void> BlobServant::add(AddContext context) {
  context.getResults().setUpload(kj::heap<UploadServant>(store_));
  return kj::READY_NOW;
}

kj::Promise<void> BlobServant::read(ReadContext context) {
  std::string blob = context.getParams().getBlob();
  std::uint64_t at = context.getParams().getAt();
  return store_
      ->run<std::string>([blob, at](BlobDirectory& directory) { return directory.read_piece(blob, at); })
      .then([context](const std::string& bytes) mutable {
        auto results = context.getResults();
        results.setBytes({reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size()});
        results.setLast(bytes.size() < BlobDirectory::kPiece);
      });
}

kj::Promise<void> BlobServant::keep(KeepContext context) {
  std::string name = context.getParams().getName();
  auto blobs = strings(context.getParams().getBlobs());
  return store_
      ->run<bool>([name, blobs](BlobDirectory& directory) -> Result<bool> {
        if (blobs.empty()) return true;
        auto done = directory.bind_ahead("shared/" + name, blobs);
        return done ? Result<bool>(true) : done.error();
      })
      .ignoreResult();
}

kj::Promise<void> BlobServant::drop(DropContext context) {
  std::string name = context.getParams().getName();
  return store_
      ->run<bool>([name](BlobDirectory& directory) -> Result<bool> {
        auto all = directory.list("shared/" + name);
        if (!all) return all.error();
        for (const auto& [one, blob] : *all) (void)directory.unbind(one);
        (void)directory.unbind("shared/" + name);
        directory.collect_hourly();
        return true;
      })
      .ignoreResult();
}

}  // namespace troupe
